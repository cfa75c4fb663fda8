"""Real job queues as loads. drive.py runs them."""
