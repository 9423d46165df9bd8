"""Drives adapters, runs clusters and checks the results."""
