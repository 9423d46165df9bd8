#!/usr/bin/env bash
# usage: LOCKD_BIN=FOLDER tests/client/python/newest_python.sh
# Runs the tests of the Python client with the newest Python and protobuf of conda-forge. Needs micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# In one environment, protobuf would hold Python back for months after a release. Its code runs on later versions too.
for package in python protobuf; do
  micromamba create --quiet --yes --prefix "$folder/$package" --override-channels --channel conda-forge "$package"
done
mkdir "$folder/modules"
ln -s "$("$folder/protobuf/bin/python" -c 'import google; print(google.__path__[0])')" "$folder/modules/google"

export PYTHONPATH=$root/client/python:$root/tests/support/python:$folder/modules PYTHONPYCACHEPREFIX=$folder/cache
python=$folder/python/bin/python
"$python" -c 'import sys, google.protobuf; print(sys.version, "with protobuf", google.protobuf.__version__)'
status=0
for name in lease core client api with_block asyncio cluster two_clusters fork rules once pools process misuse costs; do
  echo "== $name"
  timeout 300 "$python" "$root/tests/client/python/${name}_test.py" || status=1
done
exit "$status"
