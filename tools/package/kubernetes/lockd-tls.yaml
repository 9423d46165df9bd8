# Turns on TLS for lockd.yaml, with certificates from cert-manager. Replace NAMESPACE, and apply this file first.
# See "Kubernetes" in docs/reference/containers.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lockd-tls
  labels: {app.kubernetes.io/name: lockd}
data:
  NODE_CERTIFICATE: /etc/lockd/node-tls/tls.crt
  NODE_KEY: /etc/lockd/node-tls/tls.key
  NODE_AUTHORITY: /etc/lockd/node-tls/ca.crt
  # For lockctl under kubectl exec, which acts as the principal admin.
  LOCKD_CERTIFICATE: /etc/lockd/admin-tls/tls.crt
  LOCKD_KEY: /etc/lockd/admin-tls/tls.key
  LOCKD_AUTHORITY: /etc/lockd/admin-tls/ca.crt
---
# The next three objects create a CA for this cluster. To use your own, change the issuerRef of the last three.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockd-self-signed
  labels: {app.kubernetes.io/name: lockd}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockd-ca
  labels: {app.kubernetes.io/name: lockd}
spec:
  secretName: lockd-ca
  isCA: true
  commonName: lockd CA
  duration: 87600h
  # With the same key, certificates that were issued before a renewal of the CA stay valid.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: lockd-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockd
  labels: {app.kubernetes.io/name: lockd}
spec:
  ca: {secretName: lockd-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockd-node
  labels: {app.kubernetes.io/name: lockd}
spec:
  secretName: lockd-node
  commonName: lockd node
  # The names for clients, for kubectl port-forward, and for up to five nodes. OpenSSL would not match *.lockd.
  dnsNames: ["*.lockd.NAMESPACE.svc.cluster.local", localhost,
             lockd-clients, lockd-clients.NAMESPACE, lockd-clients.NAMESPACE.svc, lockd-clients.NAMESPACE.svc.cluster.local,
             lockd-0.lockd, lockd-1.lockd, lockd-2.lockd, lockd-3.lockd, lockd-4.lockd]
  uris: ["lockd:node"]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: lockd, kind: Issuer}
---
# Copy this object for each client. The common name is its principal.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockd-admin
  labels: {app.kubernetes.io/name: lockd}
spec:
  secretName: lockd-admin
  commonName: admin
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: lockd, kind: Issuer}
---
# For backups/cronjob.yaml.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockd-backup
  labels: {app.kubernetes.io/name: lockd}
spec:
  secretName: lockd-backup
  commonName: backup
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: lockd, kind: Issuer}
