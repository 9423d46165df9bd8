#!/usr/bin/env bash
# usage: tests/e2e/page_in_browser.sh BIN-FOLDER [FOLDER]
# Opens the web UI of a real node in headless Chromium. Checks that it shows the node's state, that a lock name is
# never interpreted as HTML, and that a policy requires signing in. With FOLDER, saves light, dark and phone screenshots.
set -euo pipefail
bin=$(realpath "$1")
shots=${2:-}
folder=$(mktemp -d)
jobs=()
# shellcheck disable=SC2317
clean_up() {
  if [[ ${#jobs[@]} -gt 0 ]]; then
    kill "${jobs[@]}" 2>/dev/null || true
    wait "${jobs[@]}" 2>/dev/null || true
  fi
  rm -rf "$folder"
}
trap clean_up EXIT

"$bin/lockd" certificates "$folder" --clients admin >/dev/null
export LOCKD_AUTHORITY=$folder/authority.crt LOCKD_CERTIFICATE=$folder/admin.crt LOCKD_KEY=$folder/admin.key
"$bin/lockd" --data-dir "$folder/data" --client-listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 \
  --certificate "$folder/node.crt" --key "$folder/node.key" --http-listen 127.0.0.1:0 2>"$folder/log" &
jobs+=($!)
# address WHAT: prints the listen address that the node has logged.
address() { sed -nE "s/.* $1 (127\.0\.0\.1:[0-9]+).*/\1/p" "$folder/log"; }
timeout 60 sh -c "until grep -q 'serving as leader' '$folder/log'; do sleep 0.1; done"
LOCKD_ENDPOINTS=$(address "clients at")
export LOCKD_ENDPOINTS
page=https://$(address "HTTP at")/

name='<script>document.title="hacked"</script><img src=x onerror=alert(1)>'
"$bin/lockctl" lock "$name" --ttl 60s -- sleep 3600 2>/dev/null &
jobs+=($!)
timeout 60 sh -c "until '$bin/lockctl' list --json | grep -q script; do sleep 0.1; done"
for _ in 1 2 3; do
  "$bin/lockctl" lock "$name" -- true 2>/dev/null &
  jobs+=($!)
done
timeout 60 sh -c "until '$bin/lockctl' list --json | grep -q '\"waiters\":3'; do sleep 0.1; done"
"$bin/lockctl" lock lost/by-an-operator -- sleep 3600 2>/dev/null &
jobs+=($!)
timeout 60 sh -c "until '$bin/lockctl' unlock lost/by-an-operator --now --reason test; do sleep 0.1; done" >/dev/null 2>&1

node_key=$(openssl pkey -in "$folder/node.key" -pubout -outform der | openssl dgst -sha256 -binary | base64)
# The browser can resolve no host but loopback, whatever the page or the browser itself requests.
browse() {
  timeout 120 chromium --headless=new --no-sandbox --disable-gpu --disable-background-networking \
    --disable-component-update --no-first-run --user-data-dir="$folder/profile" --ignore-certificate-errors-spki-list="$node_key" \
    --host-resolver-rules="MAP * ~NOTFOUND, EXCLUDE 127.0.0.1" --virtual-time-budget=6000 "$@" 2>>"$folder/browser"
}
# The URL fragment prefills the name field.
found=$page#$(python3 -c 'import sys, urllib.parse; print(urllib.parse.quote(sys.argv[1]))' "$name")
browse --dump-dom "$found" >"$folder/page"

shown='&lt;script&gt;document.title="hacked"&lt;/script&gt;&lt;img src=x onerror=alert(1)&gt;'
failed=0
expect() {
  if ! grep -qF -- "$1" "$folder/page"; then
    echo "the page does not have: $1" >&2
    failed=1
  fi
}
expect "<title>lockd: node 1</title>"
expect "Leader of the cluster"
expect "$shown</button>"
expect "$shown is held, 3 waiting"
expect "lost/by-an-operator"
if grep -qE '<img|hacked</title' "$folder/page"; then
  echo "the name of a lock has become a part of the page" >&2
  failed=1
fi
if ((failed)); then cat "$folder/page" >&2; fi

if [[ -n $shots ]]; then
  mkdir -p "$shots"
  browse --window-size=1100,1250 --screenshot="$shots/light.png" "$found" >/dev/null
  browse --window-size=1100,1250 --blink-settings=preferredColorScheme=0 --screenshot="$shots/dark.png" "$found" >/dev/null
  browse --window-size=500,1700 --screenshot="$shots/telephone.png" "$found" >/dev/null
fi

{
  printf '[[rule]]\nwho = "admin"\nmay = "policy"\n[[rule]]\nwho = "guest"\nmay = "read"\nnames = "lost/"\n'
  "$bin/lockctl" policy token guest "$folder/token"
} | "$bin/lockctl" policy set - >/dev/null
browse --dump-dom "${page/https/http}" >"$folder/page"
expect "anonymous may not read any name"
browse --dump-dom "https://me:$(cat "$folder/token")@${page#https://}overview" >"$folder/page"
expect "lost/by-an-operator"
expect '"contended":[]'
exit "$failed"
