"""Counts the instructions that a server executes per command. bench/README.md has the usage."""
