"""A load for every command. loads.txt has them, and drive.py runs them."""
