"""Generates the manual's tables of errors, limits, routes, alarms and files: see `make docs`.

Each table has a module, which reads the facts from the text of the source, and a TOML file of the
same name, which holds the explanations under the names that the source uses.
"""
