#!/usr/bin/env bash
# A replica that uses lockctl. replicas.py describes its input and output.
set -euo pipefail
exec 3>&1
# shellcheck disable=SC2016
job='echo "start $LOCKD_PERIOD $LOCKD_TOKEN"; read -r reply; test "$reply" != abort || kill -KILL $$; test "$reply" = ok'
while read -r key every keep wait; do
  flags=(--wait="${wait}ms" --ttl="${1}ms" --grace=0s --timeout=60s --verbose)
  if ((every)); then flags+=(--every="${every}ms"); else flags+=(--period="$key"); fi
  if ((keep)); then flags+=(--keep="${keep}ms"); fi
  status=0
  messages=$("$LOCKD_BIN/lockctl" once job "${flags[@]}" -- sh -c "$job" 2>&1 >&3) || status=$?
  case "$status $messages" in
    0*"already done"*) echo "done" ;;
    0*) echo ran ;;
    "1 "* | "137 "*) echo failed ;;
    "2 "*) echo refused ;;
    122* | 123*"may run again"*) echo unmarked ;;
    123*"may have expired"* | 123*"host's clock"*) echo late "${messages##*$'\n'}" ;;
    123*) echo unavailable ;;
    124*) echo busy ;;
    *) echo "$messages" ;;
  esac
done
