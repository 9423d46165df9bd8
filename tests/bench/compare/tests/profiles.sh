#!/usr/bin/env bash
# usage: tests/bench/compare/tests/profiles.sh BIN-FOLDER
# Every profile reaches the ceiling, lockd, Redis and etcd, an election fails a measurement, and --goals fills its table.
# It needs the targets lockbench-compare and lockctl, and tools/install_packages compare.
set -euo pipefail
bin=$(realpath "$1")
folder=$(realpath "$(mktemp -d)")
PATH=$(realpath "$(dirname "$0")/../../../..")/build/etcd/usr/bin:$PATH
job=
# shellcheck disable=SC2317
clean_up() {
  if [[ -n $job ]]; then kill "$job" && wait "$job"; fi || true
  rm -rf "$folder"
}
trap clean_up EXIT

compare=("$bin/lockbench" compare --rounds 1 --warmup 50ms --seconds 0.3)

fail() {
  echo "profiles.sh: $*" >&2
  cat "$folder/log" >&2
  exit 1
}
has() { grep -qE -- "$2" "$folder/$1" || fail "$1 lacks: $2"; }
# A busy machine can cause an election, which rightly fails a measurement. Resuming repeats only that measurement.
measure() {
  for _ in 1 2 3; do
    if "${compare[@]}" "$@" >"$folder/stdout" 2>>"$folder/log"; then return; fi
  done
  fail "measurements failed"
}

measure --out "$folder/profiles" --targets ceiling,lockd-raw,redis,etcd --workloads uncontended --in-flight 1 \
  --profiles slow-leader,serial-disks,slow-network
for target in ceiling lockd-raw redis etcd; do
  has profiles/results.csv ",$target,1,leader_sync_delay_us,.*,slow-leader"
  has profiles/results.csv ",$target,1,leader_sync_delay_us,.*,serial-disks"
  [[ $target == redis ]] || has profiles/results.csv ",$target,1,round_trip_delay_us,.*,slow-network"
done
has log "redis is skipped under slow-network"
! grep -q ',redis,.*,slow-network' "$folder/profiles/results.csv" || fail "Redis was measured without its profile"

# Leadership moves again and again, so that it also moves during the measurement.
"${compare[@]}" --out "$folder/moved" --targets lockd --workloads rate --profiles slow-leader --seconds 5 \
  >/dev/null 2>"$folder/log" &
job=$!
while kill -0 "$job" 2>/dev/null; do
  nodes=$(find /proc/[0-9]*/cwd -maxdepth 0 -lname "$folder/moved/*" -printf '%h/cmdline\n' 2>/dev/null |
    xargs -r grep -sahoP -- '--client-listen=\K[0-9.:]+' | paste -sd,) || true
  if [[ -n $nodes ]]; then "$bin/lockctl" --endpoints "$nodes" --timeout 1s transfer-leadership &>/dev/null || true; fi
  sleep 1
done
job=
has log "did not stay the leader"

measure --out "$folder/goals" --goals
for row in "with a slow leader" "on slow disks" "Redis, 8 in flight" "raw protocol, 256 connections" "64 waiters"; do
  has stdout "$row.* \| [0-9]"
done
[[ ! -e $folder/goals/data ]] || fail "the data of the servers is left"
