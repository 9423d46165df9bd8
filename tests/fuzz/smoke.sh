#!/usr/bin/env bash
# usage: smoke.sh FUZZER SEEDS_FOLDER RUNS: runs one fuzzer on RUNS inputs, from its seeds and with a fixed random seed.
# With LOCKD_FUZZ_SECONDS it searches for that long instead, and continues from <working folder>/corpus/.
# An input that crashes is written to the working folder, and `FUZZER FILE` runs it again.
set -euo pipefail
fuzzer=$1
seeds=$2
corpus=corpus/$(basename "$fuzzer")
if [[ -n ${LOCKD_FUZZ_SECONDS:-} ]]; then
  limits=(-max_total_time="$LOCKD_FUZZ_SECONDS" -seed="${FUZZ_SEED:-0}")
else
  limits=(-runs="$3" -seed="${FUZZ_SEED:-1}" -reload=0)
  corpus+=.fixed
  rm -rf "$corpus"
fi
mkdir -p "$corpus"
folders=("$corpus")
if [[ -d $seeds ]]; then folders+=("$seeds"); fi
exec "$fuzzer" "${limits[@]}" -timeout=10 -rss_limit_mb=1024 -print_final_stats=1 "${folders[@]}"
