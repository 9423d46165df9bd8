#!/usr/bin/env bash
# usage: tests/bench/failover/pauses.sh [FLAG of tests/conformance/random_faults.py]...
# Builds all clients, and prints the pause that each failure causes them, for docs/reference/figures.md. It needs root.
set -euo pipefail
# shellcheck source=tools/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../../tools/lib.sh"
source tests/conformance/adapters/lib.sh

build_adapters
test_with_adapters tests/conformance/random_faults.py --each=5 --pauses --route=direct --route=balancer "$@"
