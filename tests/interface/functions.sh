# shellcheck shell=sh
# shellcheck disable=SC2086 # ADDRESSES has several words.
# Shell functions that every line of the tables can call.

# await PATTERN COMMAND...: repeats the command until its output matches. The table's time limit ends the wait.
await() {
  pattern=$1
  shift
  until "$@" 2>/dev/null | grep -q -e "$pattern"; do sleep 0.05; done
}

# member KEY: prints this member of the JSON object on stdin.
member() { python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }

# as_list: turns lines of JSON into one JSON list.
as_list() { echo "[$(paste -s -d , -)]"; }

# ---- Locks and policies

# hold NAME FLAG...: holds the lock in the background. After `let_go`, $? is the exit status of that lockctl.
hold() {
  rm -f held let-go
  lockctl lock "$@" --ttl 60s --grace 0s --timeout 30s -- sh -c 'echo yes >held; until test -e let-go; do sleep 0.05; done' &
  holder=$!
  await yes cat held
}
let_go() {
  : >let-go
  wait $holder
}

# set_policy: sets the policy of this folder, with the access token cron.token for billing-cron.
set_policy() {
  cp "$TABLES/policy.toml" . && lockctl policy token billing-cron cron.token >>policy.toml && lockctl policy set policy.toml
}

# ---- Settings and data directories

# reads_settings FILE: succeeds if lockd takes each line NAME=VALUE as a flag, as a variable, and from the file.
reads_settings() {
  flags=$(sed 's/^/--/; s/=true$//' "$1")
  variables=$(while IFS='=' read -r name value; do echo "LOCKD_$(echo "$name" | tr a-z- A-Z_)=$value"; done <"$1")
  lockd --check-config $flags >from-flags && env $variables lockd --check-config >from-variables &&
    lockd --check-config --config "$1" >from-file || return 1
  for output in from-flags from-variables from-file; do
    tr -d ' ' <$output | grep -v '#default$' | sed 's/#.*//' >values
    ! grep -v -x -F -f values "$1" || ! echo "These settings are not in $output." || return 1
  done
}

# write_log DIR: creates the data directory of a node that has granted eight locks and has stopped.
write_log() {
  lockd --data-dir "$1" $ADDRESSES 2>log &
  for name in a b c d e f g h; do lockctl --endpoints "127.0.0.1:$P1" lock $name --timeout 30s -- true || return 1; done
  kill $! && wait $!
}

# damage_log DIR: overwrites the first writes of each segment with both their copies, and leaves the later writes.
damage_log() {
  for file in "$1"/wal/wal-*; do
    yes | dd of="$file" bs=4096 seek=2 count=8 conv=notrunc iflag=fullblock 2>/dev/null || return 1
  done
}

# last_segment DIR: prints the JSON of wal_dump for the newest segment that is in use.
last_segment() {
  wal_dump "$1" --json | python3 -c 'import json, sys
print(json.dumps([each for each in json.load(sys.stdin)["segments"] if each["state"] == "in_use"][-1]))'
}

# ---- HTTP

# get STATUS TARGET CURL_FLAG...: requests TARGET from the port P5, and prints the body. Fails if the status differs.
# The response remains in the files `headers` and `body`.
get() {
  expected=$1 target=$2
  shift 2
  status=$(curl -q -sS --noproxy '*' -D headers -o body -w '%{http_code}' "$@" "${SCHEME:-http}://127.0.0.1:$P5$target")
  cat body
  test "$status" = "$expected" || ! echo "$target: status $status, not $expected" >&2
}

# post STATUS TARGET BODY CURL_FLAG...
post() {
  expected=$1 target=$2
  shift 2
  get "$expected" "$target" -H 'Content-Type: application/json' -d "$@"
}

# events QUERY CURL_FLAG...: prints the stream of a watch.
events() {
  query=$1
  shift
  curl -q -sSN --noproxy '*' "$@" "http://127.0.0.1:$P5/v1/watch?$query"
}

# has_header PATTERN: succeeds if a header of the last response starts with the pattern.
has_header() { grep -q -i "^$1" headers; }
