"""Drives adapters, runs clusters and judges the results."""
