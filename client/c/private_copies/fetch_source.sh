#!/usr/bin/env bash
# usage: fetch_source.sh FOLDER PACKAGE...
# Unpacks the source of each installed Debian package, with Debian's patches, into FOLDER/PACKAGE. It uses the repositories
# that offer the package, but does not change apt's configuration, and needs no root.
# If a folder already has the installed version, it stays as it is.
set -euo pipefail
folder=$(realpath -m "$1")
shift

fail() {
  echo "fetch_source.sh: $*" >&2
  exit 1
}

state=$folder/apt
trap 'rm -rf "$state"' EXIT
apt=(apt-get -qq -c "$state/apt.conf" -o Acquire::Retries=3 -o "APT::Sandbox::User=$(id -un)"
  -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=/dev/null
  -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state")

command -v dpkg-source >/dev/null || fail "dpkg-source is missing; this needs a system with apt and the package dpkg-dev"
for package in "$@"; do
  wanted=$(dpkg-query -W -f '${source:Package}=${source:Version}' "$package:$(dpkg --print-architecture)") ||
    fail "$package is not installed; run tools/install_packages build"
  stamp=$folder/$package.version
  if [[ -f $stamp && $(<"$stamp") == "$wanted" ]]; then continue; fi

  echo "Fetching the source of $wanted"
  rm -rf "$stamp" "${folder:?}/$package"
  mkdir -p "$state/lists/partial" "$state/$package"
  # The hooks of the machine's configuration would clean the machine's own cache.
  printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >"$state/apt.conf"
  # The lines are "NAME | VERSION | URI SUITE/COMPONENT ARCHITECTURE Packages".
  apt-cache madison "$package" | sed -nE 's,.*\| +(\S+) (\S+)/(\S+) \S+ Packages$,deb-src \1 \2 \3,p' |
    sort -u >"$state/sources.list"
  (cd "$state/$package" && "${apt[@]}" update && "${apt[@]}" source --download-only "$wanted") </dev/null ||
    fail "cannot download the source of $wanted; run apt-get update, upgrade $package, and try again"
  # apt has verified the files against the signed index.
  dpkg-source --no-check --no-copy --extract "$state/$package"/*.dsc "$folder/$package" >/dev/null
  find "$folder/$package" -type f -exec touch {} + # newer than the objects of an earlier version
  echo "$wanted" >"$stamp"
done
