#!/usr/bin/python3
"""Runs the scenarios in which spare connections must harm nobody. It takes the arguments of run.py, and needs root."""
import sys

import run

arguments = run.parse_arguments()
run.use_checkout()

from runner.hosts import enter_own_network
from runner.programs import SPARE_SCENARIOS, add_addresses
from scenarios import spare_lifetime, spare_limits

__all__ = ["spare_lifetime", "spare_limits"]  # The scenarios start in this order, so the slow ones come first.

enter_own_network()
add_addresses()
sys.exit(run.run_suite(arguments, SPARE_SCENARIOS))
