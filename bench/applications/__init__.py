"""Real client libraries, and generated callers on one connection. drive.py runs them."""
