#!/usr/bin/env bash
# usage: tests/embedding/containers.sh
# Builds the Containerfile with Buildah from the archives in build/dist, and runs the result as a container engine would:
# as the image's user, on a read-only root. tests/deployment/kubernetes tests the manifests. Needs root.
set -euo pipefail
if [[ ${LOCKD_NAMESPACES:-} != own ]]; then
  LOCKD_NAMESPACES=own exec unshare --mount --net --pid --mount-proc --kill-child "$0"
fi
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
umask 022
mount --no-mtab -t tmpfs tmpfs /run # for the images and the volume

buildah() { TMPDIR=/run command buildah --root /run/storage --runroot /run/state --storage-driver vfs "$@"; }
# build NAME [FLAG...]: prints the folder with the image's files.
build() {
  buildah build --quiet --tag "$@" --file tools/package/Containerfile build/dist >/dev/null &&
    buildah mount "$(buildah from --pull-never "$1")"
}
setting() { buildah inspect --type image --format "{{range .OCIv1.Config.$1}}{{println .}}{{end}}" lockd; }

arm=$(build lockd-arm --platform linux/arm64 --build-arg ARCH=aarch64)
[[ $(readelf -h "$arm/usr/bin/lockd") == *AArch64* ]]

image=$(build lockd)
# The image has only the programs and their licences.
diff <(cd "$image" && find . ! -type d ! -path './usr/share/doc/lockd/*' | sort) <(printf './usr/bin/%s\n' lockbench lockctl lockd)
[[ -s $image/usr/share/doc/lockd/LICENSE ]]
user=$(buildah inspect --type image --format '{{.OCIv1.Config.User}}' lockd)
[[ $user == 7420:7420 ]]
[[ $(buildah inspect --type image --format '{{.OCIv1.Config.Volumes}}' lockd) == 'map[/var/lib/lockd:{}]' ]]
read -rd '' -a environment < <(setting Env) || true
environment+=(LOCKD_SEGMENT_BYTES=1MiB LOCKD_DISK_RESERVE=0)
program=$(setting Entrypoint)

# An engine adds the mount points, and gives a new volume the owner and mode of the image's directory.
mkdir -p "$image"/{dev,etc,proc}
echo '127.0.0.1 localhost' >"$image/etc/hosts"
cp -a "$image/var/lib/lockd" /run/volume
mount --no-mtab --bind -o ro "$image" "$image"
for name in dev proc; do mount --no-mtab --rbind "/$name" "$image/$name"; done
mount --no-mtab --bind /run/volume "$image/var/lib/lockd"
container=(env -i "${environment[@]}" "$(command -v chroot)" "--userspec=$user" --groups= "$image")

ip link set lo up
flags=(--client-advertise localhost:7420 --peer-advertise localhost:7421)
# The image overrides neither refusal.
[[ $("${container[@]}" "$program" "${flags[@]}" --check-config 2>&1) == *'tls = optional`'* ]]
[[ $("${container[@]}" "$program" "${flags[@]}" --tls optional --check-config 2>&1) == *'peers = 1=localhost:7421`'* ]]
"${container[@]}" "$program" "${flags[@]}" --tls optional --peers 1=localhost:7421 &
node=$!
"${container[@]}" lockctl --timeout 30s lock job -- lockctl health --endpoint 127.0.0.1:7420
kill $node
wait $node
[[ -d /run/volume/node/wal ]]
