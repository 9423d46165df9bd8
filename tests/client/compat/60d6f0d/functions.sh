# shellcheck shell=sh
# Shell functions for the tables of this folder.

# await PATTERN COMMAND...: repeats the command until its output matches. The table's time limit ends the wait.
await() {
  pattern=$1
  shift
  until "$@" 2>/dev/null | grep -q -e "$pattern"; do sleep 0.05; done
}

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

# member KEY: prints this member of the JSON object on stdin.
member() { python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }
