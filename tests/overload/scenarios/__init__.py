"""One file for each resource. A scenario is a function, and main.py lists them."""
