#!/usr/bin/env bash
# usage: tools/static/licences.sh BUILD-FOLDER OUTPUT-FOLDER [SYSROOT]
# Copies the licences of the libraries that the programs contain, and lists their Debian versions. Fails if the linker has
# read a static library that is not listed here. SYSROOT need not exist.
set -euo pipefail
build=$1 output=$2 sysroot=${3:-}

known='/lib(lockd_\w+|c|c_nonshared|m|m-[0-9.]+|mvec|stdc\+\+|gcc|gcc_eh|atomic|absl_\w+|protobuf|ssl|crypto)\.a$'
libraries=$(grep -h '^LOAD .*\.a$' "$build"/{lockd,lockctl,lockbench,wal_dump}.map)
if grep -vE "$known" <<<"$libraries" >&2; then
  echo "licences.sh: the licences of these libraries are unknown; add their packages to this script," \
    "or configure with -DLOCKD_LINK_ARCHIVES=OFF" >&2
  exit 1
fi

# The names of these packages contain their versions.
gcc=$(sed -n 's|.*/\([0-9]*\)/libgcc\.a$|\1|p' <<<"$libraries" | sort -u)
boost=$(dpkg-query --search /usr/include/boost/version.hpp)
packages=("libstdc++-$gcc-dev" "libgcc-$gcc-dev" "${boost%%:*}"
  libabsl-dev libprotobuf-dev libcli11-dev libfmt-dev libspdlog-dev libtomlplusplus-dev nlohmann-json3-dev)
mkdir -p "$output"
if [[ $libraries == */libc.a* ]]; then
  packages+=(libc6-dev libssl-dev)
  # Debian's files refer to these texts, which other systems lack.
  cp -rL /usr/share/common-licenses "$output"
fi
echo "The programs contain code from these Debian packages. Their source is at https://snapshot.debian.org." >"$output/README"
for package in "${packages[@]}"; do
  if [[ -d $sysroot ]]; then
    cp "$sysroot/usr/share/doc/$package/copyright" "$output/$package"
    awk -v name="$package" '$1 == name' "$sysroot/versions"
  else
    cp "/usr/share/doc/$package/copyright" "$output/$package"
    dpkg-query -W -f '${Package} ${Version}\n' "$package"
  fi >>"$output/README"
done
