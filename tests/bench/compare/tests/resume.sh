#!/usr/bin/env bash
# usage: tests/bench/compare/tests/resume.sh BIN-FOLDER
# A short comparison of the ceiling, lockd and Redis is interrupted, killed, and resumed. No server outlives it, nothing
# is measured twice, and other settings are refused. It needs the target lockbench-compare, and redis-server.
set -euo pipefail
bin=$(realpath "$1")
folder=$(realpath "$(mktemp -d)")
out=$folder/out
job=
# shellcheck disable=SC2317
clean_up() {
  if [[ -n $job ]]; then kill "$job" && wait "$job"; fi || true
  rm -rf "$folder"
}
trap clean_up EXIT

compare=("$bin/lockbench" compare --out "$out" --targets "ceiling,lockd,redis" --workloads uncontended --in-flight 64
  --rounds 1 --seconds 1)

fail() {
  echo "resume.sh: $*" >&2
  cat "$folder/log" >&2
  exit 1
}
# await COMMAND...: until it succeeds.
await() {
  for _ in {1..1200}; do
    if "$@"; then return; fi
    sleep 0.05
  done
  fail "waited in vain for: $*"
}
# has_servers COUNT: so many processes work in the folder.
has_servers() { [[ $(find /proc/[0-9]*/cwd -maxdepth 0 -lname "$out/*" 2>/dev/null | wc -l) == "$1" ]]; }
# expect STATUS TEXT COMMAND...: its exit status, and a part of its stderr.
expect() {
  local status=0
  "${@:3}" >"$folder/stdout" 2>"$folder/log" || status=$?
  [[ $status == "$1" ]] || fail "exit status $status instead of $1"
  grep -qF -- "$2" "$folder/log" || fail "it did not say: $2"
}
# Returns while the three nodes of lockd run.
start() {
  : >"$folder/log"
  "${compare[@]}" >/dev/null 2>>"$folder/log" &
  job=$!
  await grep -qF '[2/3]' "$folder/log"
  await has_servers 3
}
# stop SIGNAL STATUS
stop() {
  local status=0
  kill "-$1" "$job"
  wait "$job" 2>/dev/null || status=$?
  job=
  [[ $status == "$2" ]] || fail "exit status $status after SIG$1"
}

start
stop INT 130
has_servers 0 || fail "servers have outlived Ctrl-C"
[[ ! -e $out/data ]] || fail "their data is left"
first=$(grep ',ceiling,1,cycles_per_s,' "$out/results.csv")

start
stop KILL 137
await has_servers 0

expect 2 "is in use" flock "$out" "${compare[@]}"
expect 2 "--seconds was 1 and is now 2" "${compare[@]}" --seconds 2
expect 2 "is not empty" "${compare[@]}" --out "$folder"
expect 0 "2 of 3 measurements to make" "${compare[@]}"
grep -qF "$first" "$out/results.csv" || fail "the ceiling was measured again"
grep -qF '| rate against Redis, 64 in flight |' "$folder/stdout" || fail "no table of ratios"
grep -qF '<svg' "$out/report.html" || fail "no plot"
expect 0 "0 of 3 measurements to make" "${compare[@]}"

# A service that is not installed is left out. A server that fails leaves its output.
expect 3 "redis is skipped" env PATH=/nowhere "${compare[@]}" --out "$folder/few" --targets lockd,redis --lockd /bin/false
[[ -e $folder/few/round-1-uncontended-64-lockd.log ]] || fail "the output of the server is gone"
