"""The light clients that show what a load does to everybody else."""
