#!/usr/bin/env bash
# usage: tests/bench/static_speed.sh [FLAG of lockbench compare]...
# Compares the speed of the static lockd in build/dist with that of the dynamic one in build/release/bin, or in LOCKD_BIN.
# Build both from the same commit first:
#   tools/release x86_64 && cmake --build --preset release --target lockd lockbench-compare
# The builds alternate in each round. The tables show the medians, and their ratios in the last row.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
bin=${LOCKD_BIN:-build/release/bin} out=build/static-speed
archive=$(grep -o 'lockd-.*-x86_64.tar.gz' build/dist/SHA256SUMS)

rm -rf "$out" # lockbench would resume the last run
mkdir "$out"
tar -xf "build/dist/$archive" -C "$out" --strip-components=2 --wildcards '*/bin/lockd'
"$bin/lockbench-compare" --out "$out/results" --targets lockd --workloads uncontended --in-flight 64 \
  --warmup 100ms --seconds 0.6 --lockd "dynamic=$bin/lockd" --lockd "static=$out/lockd" "$@"
