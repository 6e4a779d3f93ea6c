"""The clients that overload a cluster."""
