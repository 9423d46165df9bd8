#!/usr/bin/env bash
# usage: tests/hygiene/builds_without_tests.sh BUILD_FOLDER    (named after its preset)
# Without GoogleTest and Google Benchmark lockd can be configured, and its programs are built by the very same
# commands as with them: tools/run before and after tools/test compiles nothing anew.
set -euo pipefail
with=$1 without=$(mktemp -d)
trap 'rm -rf "$without"' EXIT

LOCKD_WERROR=$(sed -n 's/^LOCKD_WERROR:[A-Z]*=//p' "$with/CMakeCache.txt")
LOCKD_CHOSEN=$(sed -n 's/^LOCKD_CHOSEN:[A-Z]*=//p' "$with/CMakeCache.txt")
export LOCKD_WERROR LOCKD_CHOSEN
cmake --preset "$(basename "$with")" -B "$without/build" -DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON \
  -DCMAKE_DISABLE_FIND_PACKAGE_benchmark=ON >"$without/log" || { cat "$without/log"; exit 1; }
grep -q 'GoogleTest was not found' "$without/log"

commands() { ninja -C "$1" -t commands lockd lockctl lockbench lockbench-compare | grep -v '^ninja: ' | sed "s#$1#BUILD#g"; }
commands "$with" >"$without/expected"
commands "$without/build" >"$without/actual"
[[ -s $without/expected ]]
diff "$without/expected" "$without/actual" | head -20
