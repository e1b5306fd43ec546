"""Result tables: measured scores beside the published ones."""
