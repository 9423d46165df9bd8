#!/usr/bin/env bash
# usage: tests/bench/compare/tests/figures.sh BIN-FOLDER
# A short run of figures.py fills the pages, and later runs write the same without measuring. The replicated Valkey waits
# for a replica. It needs the targets lockbench-compare and lockctl, and tools/install_packages compare, valkey and postgresql.
set -euo pipefail
bin=$(realpath "$1")
cd "$(dirname "$0")/../../../.."
folder=$(mktemp -d)
chmod 755 "$folder" # PostgreSQL may run as nobody
trap 'rm -rf "$folder"' EXIT
PATH=$PATH:$PWD/build/valkey/bin

fail() {
  echo "figures.sh: $*" >&2
  cat "$folder/log" >&2
  exit 1
}
has() { grep -qE -- "$2" "$folder/$1" || fail "$1 lacks: $2"; }
# expect STATUS COMMAND...
expect() {
  local status=0
  "${@:2}" &>"$folder/log" || status=$?
  [[ $status == "$1" ]] || fail "exit status $status instead of $1"
}
# figures FOLDER FLAG...: runs the script on a copy of the pages whose blocks are empty.
figures() {
  mkdir -p "$folder/$1/docs/reference"
  for page in README.md docs/reference/figures.md; do
    sed '/^<!-- figures:/,/^<!-- end/{/^<!--/!d}' "$page" >"$folder/$1/$page"
  done
  tests/bench/figures.py --programs "$bin" --out "$folder/out" --pages "$folder/$1" --rounds 1 --locks 1000 \
    --sessions 100 "${@:2}"
}

expect 2 "$bin/lockbench" compare --out "$folder/no" --figures --targets lockd
has log "--figures cannot be combined with --targets"
expect 2 env PATH=/nowhere "$bin/lockbench" compare --out "$folder/no" --figures
has log "--figures needs redis-server"
expect 2 "$bin/lockbench" compare --out "$folder/no" --render
has log "has no readable results.json"
expect 1 figures first --render
has log "has no complete results"

# This profile fails a measurement whose latency is too short to include a round trip to a replica.
threads=("$bin/lockbench" compare --rounds 1 --warmup 100ms --seconds 3 --workloads threads --threads 16)
expect 0 "${threads[@]}" --out "$folder/far" --targets ceiling,valkey-replicated --profiles slow-network
has far/results.csv ",valkey-replicated,1,round_trip_delay_us,"

# Without a log, Valkey accepts the write and refuses WAITAOF.
mkdir "$folder/unsafe"
printf '#!/bin/sh\nexec "%s" "$@" --appendonly no\n' "$(command -v valkey-server)" >"$folder/unsafe/valkey-server"
chmod +x "$folder/unsafe/valkey-server"
expect 3 env PATH="$folder/unsafe:$PATH" "${threads[@]}" --out "$folder/unsynced" --targets valkey-replicated
has log "WAITAOF did not confirm a majority"

expect 0 figures first
for row in "blocking rate \| lockd, "{"1 node / "{Redis,Valkey}", 1 node","3 nodes / "{etcd,ZooKeeper,Valkey}", 3 nodes"} \
  "blocking rate \| lockd, 3 nodes / PostgreSQL, not durable" "Python rate \| lockd, 3 nodes / Redis, 1 node" \
  ".Acquire. and .Release." "connection and session"; do
  has first/docs/reference/figures.md "^\| $row \| [0-9]"
done
has first/docs/reference/figures.md "^\| one command p50, µs \| 1 caller \|$"
has first/docs/reference/figures.md "etcd 3\.5\..*PostgreSQL [0-9]"
has first/README.md "^[0-9.]+ times as many as etcd"
has first/docs/reference/figures.svg "256 threads"

expect 0 figures resumed
expect 0 diff -r "$folder/first" "$folder/resumed"
expect 0 figures rendered --render
expect 0 diff -r "$folder/first" "$folder/rendered"
