# A cluster of three lockd nodes. See "Kubernetes" in docs/reference/containers.md.
# Apply lockd-tls.yaml first. The nodes refuse to start without TLS, unless you turn it off as that page shows.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lockd-config
  labels: {app.kubernetes.io/name: lockd}
# The configuration file of each pod. Each node id has its own data directory.
data:
  lockd-0: |
    node-id = 1
    data-dir = /var/lib/lockd/node-1
    peers = 1=lockd-0.lockd:7421,2=lockd-1.lockd:7421,3=lockd-2.lockd:7421
  lockd-1: |
    node-id = 2
    data-dir = /var/lib/lockd/node-2
    peers = 1=lockd-0.lockd:7421,2=lockd-1.lockd:7421,3=lockd-2.lockd:7421
  lockd-2: |
    node-id = 3
    data-dir = /var/lib/lockd/node-3
    peers = 1=lockd-0.lockd:7421,2=lockd-1.lockd:7421,3=lockd-2.lockd:7421
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: lockd-defaults
  labels: {app.kubernetes.io/name: lockd}
# Empty values mean no certificate. lockd-tls.yaml overrides them.
data: {NODE_CERTIFICATE: "", NODE_KEY: "", NODE_AUTHORITY: ""}
---
apiVersion: v1
kind: Service
metadata:
  name: lockd
  labels: {app.kubernetes.io/name: lockd}
spec:
  # Publishes the names lockd-0.lockd to lockd-2.lockd even before the pods are ready, because bootstrap needs all nodes.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lockd}
  ports:
    - {name: clients, port: 7420}
    - {name: peers, port: 7421}
    - {name: metrics, port: 7422}
---
apiVersion: v1
kind: Service
metadata:
  name: lockd-clients
  labels: {app.kubernetes.io/name: lockd}
spec:
  # One address that outlasts the pods, and leads only to ready nodes.
  selector: {app.kubernetes.io/name: lockd}
  ports:
    - {name: clients, port: 7420}
    - {name: api, port: 7423}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockd
  labels: {app.kubernetes.io/name: lockd}
spec:
  maxUnavailable: 1 # the other two are the majority
  selector:
    matchLabels: {app.kubernetes.io/name: lockd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockd
  labels: {app.kubernetes.io/name: lockd}
spec:
  serviceName: lockd
  replicas: 3
  # Pods start in parallel, because a node becomes ready only with a majority. Updates still restart one pod at a time,
  # but wait only for the pods that they restarted. Check that all three are ready before you start an update.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: lockd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lockd}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "7422"}
    spec:
      terminationGracePeriodSeconds: 90 # includes preStop
      automountServiceAccountToken: false
      enableServiceLinks: false # a Service named lockd-x would inject LOCKD_ variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 7420
        runAsGroup: 7420
        fsGroup: 7420
        fsGroupChangePolicy: OnRootMismatch # keeps the data files private to their owner
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: lockd}
      containers:
        - name: lockd
          image: lockd:0.9.0
          command: [/usr/bin/lockd]
          # The node's TLS files are flags, because lockctl uses the variables LOCKD_CERTIFICATE and LOCKD_KEY.
          args: [--config, "/etc/lockd/nodes/$(POD_NAME)",
                 --certificate, "$(NODE_CERTIFICATE)", --key, "$(NODE_KEY)", --authority, "$(NODE_AUTHORITY)"]
          envFrom: # the last source takes precedence
            - configMapRef: {name: lockd-defaults}
            - configMapRef: {name: lockd-tls, optional: true}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # Clients are redirected to the advertised name, so it must resolve in every namespace.
            - {name: DOMAIN, value: "lockd.$(POD_NAMESPACE).svc.cluster.local"}
            - {name: LOCKD_CLIENT_ADVERTISE, value: "$(POD_NAME).$(DOMAIN):7420"}
            - {name: LOCKD_PEER_ADVERTISE, value: "$(POD_NAME).lockd:7421"}
            - {name: LOCKD_DATA_DIR, value: ""} # the image's value would override the configuration file
            # [::] covers IPv4 and IPv6.
            - {name: LOCKD_CLIENT_LISTEN, value: "[::]:7420"}
            - {name: LOCKD_PEER_LISTEN, value: "[::]:7421"}
            - {name: LOCKD_HTTP_LISTEN, value: "[::]:7422"}
            - {name: LOCKD_API_LISTEN, value: "[::]:7423"}
            - {name: SERVICE, value: "lockd-clients.$(POD_NAMESPACE)"}
            - {name: LOCKD_HTTP_HOSTS, value: "lockd-clients,$(SERVICE),$(SERVICE).svc,$(SERVICE).svc.cluster.local"}
            # Wait for a late or expired certificate instead of exiting. Meanwhile the pod is alive, but not ready.
            - {name: LOCKD_START_RETRY, value: 24h}
            - {name: LOCKD_ENDPOINTS, value: "$(POD_NAME).$(DOMAIN):7420"} # for lockctl under kubectl exec
          ports:
            - {name: clients, containerPort: 7420}
            - {name: peers, containerPort: 7421}
            - {name: metrics, containerPort: 7422}
            - {name: api, containerPort: 7423}
          # The probes use plain HTTP, which this port accepts even with TLS and a policy.
          # The node responds once it has read its log. Allow an hour for a slow disk.
          startupProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3600
          readinessProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            failureThreshold: 5
            timeoutSeconds: 3
          # Checks only that the node responds. A restart would neither restore a majority nor renew a certificate.
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          # Paces rollouts and drains, because a JVM caches the previous pod's old address for 30 s. The node serves
          # meanwhile. Delaying readiness instead would leave lockd-clients empty after all pods restart, and drains
          # ignore minReadySeconds. Needs Kubernetes 1.30.
          lifecycle:
            preStop: {sleep: {seconds: 60}}
          resources: # no CPU limit, because throttling would delay heartbeats
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockd}
            - {name: nodes, mountPath: /etc/lockd/nodes}
            - {name: node-tls, mountPath: /etc/lockd/node-tls}
            - {name: admin-tls, mountPath: /etc/lockd/admin-tls}
      volumes:
        - name: nodes
          configMap: {name: lockd-config}
        - name: node-tls
          secret: {secretName: lockd-node, optional: true, defaultMode: 288} # 0440
        - name: admin-tls
          secret: {secretName: lockd-admin, optional: true, defaultMode: 288}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
