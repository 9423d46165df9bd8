#!/usr/bin/env bash
# usage: unshare --net tests/embedding/kubernetes_api_server.sh BIN-FOLDER
# Applies lockd.yaml to a real API server with only IPv6 Services and the strictest pod security level, both from scratch
# and over the released manifests. BIN-FOLDER has etcd, kube-apiserver and kubectl. Needs root.
set -euo pipefail
PATH=$(realpath "$1"):$PATH
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
manifest=tools/package/kubernetes/lockd.yaml

fail() {
  echo "kubernetes_api_server.sh: $1" >&2
  exit 1
}
[[ -z $(ip link show up) ]] || fail "run this with unshare --net"
ip link set lo up

scratch=$(mktemp -d)
trap 'jobs -p | xargs -r kill -KILL; wait 2>/dev/null; rm -rf "$scratch"' EXIT
openssl genrsa -out "$scratch/accounts.key" 2048
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >"$scratch/tokens"
etcd --data-dir "$scratch/etcd" --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380 2>"$scratch/etcd.log" &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address ::1 --advertise-address ::1 --endpoint-reconciler-type none \
  --service-cluster-ip-range fd77::/112 --cert-dir "$scratch" --token-auth-file "$scratch/tokens" \
  --service-account-issuer lockd-test --service-account-key-file "$scratch/accounts.key" \
  --service-account-signing-key-file "$scratch/accounts.key" 2>"$scratch/server.log" &

kubectl() {
  command kubectl --kubeconfig /dev/null --cache-dir "$scratch/cache" --server 'https://[::1]:6443' \
    --certificate-authority "$scratch/apiserver.crt" --token "$token" --warnings-as-errors "$@"
}
until kubectl get --raw /readyz &>"$scratch/ready.log"; do
  ((SECONDS < 300)) || fail "the API server is not ready: $(tail "$scratch"/*.log)"
  sleep 2
done

kubectl create namespace locks
kubectl label namespace locks pod-security.kubernetes.io/warn=restricted
kubectl apply -n locks -f "$manifest"
service=$(kubectl get -n locks service lockd-clients -o 'jsonpath={.spec.clusterIP} {.spec.ports[*].port}')
[[ $service == fd77::*" 7420 7423" ]] || fail "the Service for clients is $service"

# Most fields of a StatefulSet are immutable.
for release in 0b1cdbd 60d6f0d; do
  kubectl create namespace "from-$release"
  git show "$release:$manifest" | kubectl apply -n "from-$release" -f -
  kubectl apply -n "from-$release" -f "$manifest"
done

# expect_refusal SED-SCRIPT TEXT: shows that the checks above can fail.
expect_refusal() {
  if sed "$1" "$manifest" | kubectl apply -n locks --dry-run=server -f - &>"$scratch/refusal"; then fail "$1 was accepted"; fi
  grep -q "$2" "$scratch/refusal" || fail "$1: $(cat "$scratch/refusal")"
}
expect_refusal s/preStop:/beforeStop:/ "unknown field"
expect_refusal 's/Policy: Parallel/Policy: OrderedReady/' Forbidden
expect_refusal 's/Escalation: false/Escalation: true/' PodSecurity
