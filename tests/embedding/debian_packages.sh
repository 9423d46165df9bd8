#!/usr/bin/env bash
# usage: tests/embedding/debian_packages.sh
# Checks the packages of `tools/release debian` with lintian, and installs them on a new Debian 12 and a new Debian 13. Then
# starts a node with the service's command line, and takes a lock with lockctl, with C and C++ programs compiled there, and
# with Python. With LOCKD_DEBIAN_SUITE, it only installs them, on that release.
set -euo pipefail
dist=$(dirname "${BASH_SOURCE[0]}")/../../build/dist
mapfile -t packages < <(grep -o '[^ ]*\.deb$' "$dist/SHA256SUMS")
if [[ -z ${LOCKD_DEBIAN_SUITE:-} ]]; then
  # The maintainer's address is a placeholder; see CONTRIBUTING.md.
  (cd "$dist" && lintian --allow-root --no-cfg --no-override --fail-on error \
    --suppress-tags bogus-mail-host,bogus-mail-host-in-debian-changelog "${packages[@]}")
  for suite in bookworm trixie; do LOCKD_DEBIAN_SUITE=$suite "$0"; done
  exit
fi
# shellcheck source=tests/embedding/new_debian.sh
source "$(dirname "${BASH_SOURCE[0]}")/new_debian.sh"

cd "$dist"
run sha256sum --check SHA256SUMS
cp -r "${packages[@]}" "$source_root/tests/embedding/program" "$system/tmp/"

# These packages contain their C++ libraries, with the licences, and use the system's C library and OpenSSL.
for package in lockd liblockd-c1; do
  depends=$(dpkg-deb --field "$system/tmp/$package"_*.deb Depends)
  run test -z "$(grep -E 'protobuf|absl|stdc|spdlog|fmt|toml' <<<"$depends")"
  run grep 'libc6.*libssl3' <<<"$depends"
  files=$(dpkg-deb --contents "$system/tmp/$package"_*.deb)
  for library in libabsl-dev libprotobuf-dev; do run grep "/usr/share/doc/$package/licenses/$library" <<<"$files"; done
done

install=(apt-get install -y -q --no-install-recommends)
# Minimal systems can configure dpkg to skip /usr/share/doc. The last matching filter wins.
echo 'path-include=/usr/share/doc/lockd*' >"$system/etc/dpkg/dpkg.cfg.d/zz-lockd-manual"
inside sh -c "${install[*]} /tmp/lockd_*.deb"
for file in docs/operations/troubleshooting.md README.md CHANGELOG.md protocol/lock.proto protocol/example_frames.txt; do
  inside test -s "/usr/share/doc/lockd/$file"
done
# Check that the package's own dependencies suffice, before other packages install more.
inside sh -c 'lockd --version && lockctl --version && lockbench --version && wal_dump --version'
cp "$source_root/tests/client/c/processes.c" "$system/tmp/"
inside sh -c "${install[*]} gcc libc6-dev pkg-config /tmp/liblockd-c1_*.deb /tmp/liblockd-c-dev_*.deb"
# shellcheck disable=SC2016
inside sh -c 'gcc -std=c99 /tmp/processes.c -o /tmp/c_program $(pkg-config --cflags --libs lockd-c)'
# The C++ libraries need the Boost, Abseil and protobuf that they were built with.
if [[ $suite == bookworm ]]; then
  inside sh -c "${install[*]} g++ pkg-config /tmp/lockd-client-dev_*.deb"
  # shellcheck disable=SC2016
  inside sh -c 'cd /tmp/program && g++ -std=c++20 -I. main.cc -o program $(pkg-config --cflags --libs lockd)'
  inside sh -c "${install[*]} /tmp/lockd-testing-dev_*.deb"
  # shellcheck disable=SC2016
  inside sh -c 'cd /tmp/program && g++ -std=c++20 with_fake_cluster.cc $(pkg-config --cflags --libs lockd-testing) && ./a.out'
fi
inside sh -c "${install[*]} /tmp/python3-lockd_*.deb"

# Start the unit as systemd would. It uses the default ports, so it gets its own network namespace.
command=$(sed -n 's/^ExecStart=//p' "$system/usr/lib/systemd/system/lockd.service")
inside test -s /etc/logrotate.d/lockd -a -x /usr/bin/lockd-restore-drill
# shellcheck disable=SC2016
run unshare --net bash -euc '
  ip link set lo up
  chroot --userspec=lockd:lockd "$0" $1 --check-config --audit /var/log/lockd/audit.jsonl
  chroot --userspec=lockd:lockd "$0" $1 & node=$!
  chroot "$0" lockctl --timeout 30s lock job -- echo "has the lock"
  if [[ $2 == bookworm ]]; then chroot "$0" /tmp/program/program 127.0.0.1:7420; fi
  chroot "$0" /tmp/c_program exit
  chroot "$0" python3 -c "import lockd; lockd.Client().lock(\"job\", wait=5).release()"
  kill $node
  wait $node' "$system" "$command" "$suite"

# Purging removes the programs but keeps the data.
inside apt-get purge -y -q lockd python3-lockd
[[ ! -e $system/usr/lib/python3/dist-packages/lockd ]]
[[ ! -e $system/usr/bin/lockd && ! -e $system/etc/lockd/lockd.conf && -d $system/var/lib/lockd/node ]]
echo "The packages work on $suite."
