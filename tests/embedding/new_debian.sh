# shellcheck shell=bash disable=SC2034
# Creates a minimal Debian system in the directory $system. Source this file from a script that has
# set -euo pipefail and has not changed "$@".
#
# The system is in memory, and the script re-executes itself in new namespaces, so its processes, mounts and files
# disappear however it exits. Needs root and debootstrap. Debian's packages come from where this
# machine gets them. LOCKD_DEBIAN_SUITE selects the release, such as trixie; the default is this machine's.

if [[ ${LOCKD_NAMESPACES:-} != own ]]; then
  if ((EUID != 0)); then
    echo "$(basename "$0"): only root can make a new system in a folder" >&2
    exit 2
  fi
  LOCKD_NAMESPACES=own exec unshare --mount --pid --mount-proc --kill-child "$0" "$@"
fi

source_root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
system=$source_root/build/debian
log=$system.log

# Runs a command, and shows its output only if it fails.
run() {
  "$@" >"$log" 2>&1 || {
    tail -n 40 "$log" >&2
    echo "failed: $*" >&2
    exit 1
  }
}
inside() { run chroot "$system" env DEBIAN_FRONTEND=noninteractive "$@"; }

mkdir -p "$system"
mount -t tmpfs -o mode=755 tmpfs "$system"
mirror=$(apt-get indextargets --format "\$(REPO_URI)" | head -n 1)
# shellcheck disable=SC1091
suite=${LOCKD_DEBIAN_SUITE:-$(source /etc/os-release && echo "$VERSION_CODENAME")}
run debootstrap --variant=minbase "$suite" "$system" "$mirror"
mount -t proc proc "$system/proc"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$system/dev/pts" # for tests that use a terminal
