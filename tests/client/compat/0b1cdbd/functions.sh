# Shell functions for the tables of this folder.

# get TARGET STATUS [CONTENT_TYPE]: prints the response of the HTTP port P5.
get() { python3 "$TABLES/http_get.py" "$P5" "$@"; }

# await PATTERN COMMAND...: repeats the command until its output matches. The table's time limit ends the wait.
await() {
  pattern=$1
  shift
  until "$@" 2>/dev/null | grep -q -e "$pattern"; do sleep 0.05; done
}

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

# as_list: turns lines of JSON into one JSON list.
as_list() { echo "[$(paste -s -d , -)]"; }
