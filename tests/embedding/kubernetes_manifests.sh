#!/usr/bin/env bash
# usage: tests/embedding/kubernetes_manifests.sh
# Validates the manifests in tools/package/kubernetes against schemas from npm, and checks that a typo is detected.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if ! command -v npm >/dev/null; then
  echo "kubernetes_manifests.sh: npm is missing, which brings the schemas of Kubernetes: apt-get install npm" >&2
  exit 1
fi
folder=build/kubernetes
mkdir -p "$folder"
cp tests/embedding/kubernetes/* "$folder"
npm install --prefix "$folder" --ignore-scripts --no-audit --no-fund --no-package-lock --loglevel=error

node "$folder/check.cjs" tools/package/kubernetes/*.yaml
sed 's/podManagementPolicy/podManagement/' tools/package/kubernetes/lockd.yaml >"$folder/mistaken.yaml"
if node "$folder/check.cjs" "$folder/mistaken.yaml" 2>"$folder/log"; then
  echo "kubernetes_manifests.sh: an unknown field was not found" >&2
  exit 1
fi
grep -q "'\"podManagement\"' does not exist" "$folder/log"
