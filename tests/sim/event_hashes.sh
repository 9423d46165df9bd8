#!/usr/bin/env bash
# usage: tests/sim/event_hashes.sh BIN_FOLDER [LAST_SEED]
# Compares the simulator's event hashes for seeds 1 to LAST_SEED (default 200) with the recorded ones. A refactoring
# must not change them. After an intended change of behaviour, record them again with LOCKD_REWRITE=1.
set -euo pipefail
recorded=$(dirname "${BASH_SOURCE[0]}")/../testdata/sim/event_hashes.txt
last=${2:-200}

hashes=$(seq "$last" | xargs -n 1 -P "$(nproc)" "$1/sim" --replay | grep -o '^seed [0-9]*: hash [0-9a-f]*' | sort -k 2n)
if [[ ${LOCKD_REWRITE:-} == 1 ]]; then
  echo "$hashes" >"$recorded"
else
  head -n "$last" "$recorded" | diff - <(echo "$hashes")
fi
