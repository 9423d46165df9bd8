#!/usr/bin/env bash
# usage: tests/embedding/newest_toolchain.sh [TARGET...]
# Builds lockd in build/newest with the compiler and the libraries of newest_toolchain.txt, and runs the fast tests
# and those of Asio's conventions.
# Warnings are errors. The last line is `N passed, N failed`. With targets, it only builds those.
# The packages take 2 GB in ~/.cache/lockd/newest-toolchain. All checkouts share them, and so share the compiler cache.
set -euo pipefail
# shellcheck source=tools/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tools/lib.sh"

pins=tests/embedding/newest_toolchain.txt
prefix=${XDG_CACHE_HOME:-${HOME:-$root/build}/.cache}/lockd/newest-toolchain

if ! cmp -s "$pins" "$prefix/pins.txt"; then
  command -v micromamba >/dev/null ||
    die 2 "micromamba is missing. It is a single program: install it as the manual of the Mamba project describes" \
      "under \"Micromamba Installation\", and put it on the PATH"
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge --file "$pins"
  cp "$pins" "$prefix/pins.txt"
fi

# The PATH stays as it is, so that the tests still use the system's Python and openssl.
cmake() { "$prefix/bin/cmake" "$@"; }
ctest() { "$prefix/bin/ctest" "$@"; }

# CMake remembers the versions that it has found.
cmp -s "$pins" build/newest/pins.txt || rm -rf build/newest
mkdir -p build/newest
cp "$pins" build/newest/pins.txt
CC=$prefix/bin/gcc CXX=$prefix/bin/g++ cmake -B build/newest -G Ninja --log-level=WARNING \
  -DCMAKE_MAKE_PROGRAM="$prefix/bin/ninja" -DCMAKE_PREFIX_PATH="$prefix" \
  -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG='-O0 -g0' -DLOCKD_WERROR=ON
targets=("$@")
(($# > 0)) || targets=(fast_tests client_asio_test)
cmake --build build/newest -j "$cores" --target "${targets[@]}" -- -k 0
if (($# > 0)); then exit 0; fi

# The hygiene tests check the sources, not what was built.
run_tests newest -LE 'slow|extra|hygiene' -E '_NOT_BUILT$'
fast=("$passed" "$failed")
run_tests newest -R '^client_asio_test/'
passed=$((passed + fast[0])) failed=$((failed + fast[1]))
say_counts
((failed == 0))
