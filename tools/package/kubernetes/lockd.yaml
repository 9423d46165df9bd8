# A cluster of three lockd nodes. See "Kubernetes" in docs/operations/deployment.md.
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
  minReadySeconds: 10 # lets the node catch up with the log
  selector:
    matchLabels: {app.kubernetes.io/name: lockd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lockd}
    spec:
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
          image: lockd:0.3.0
          command:
            - /bin/sh
            - -euc
            # lockd-0 is node 1, unless the ConfigMap lockd-nodes assigns it another id, for example after data loss.
            # Each node id has its own data directory.
            - |
              set -a
              LOCKD_NODE_ID=$((${POD_NAME##*-} + 1))
              if [ -e "/etc/lockd/nodes/$POD_NAME" ]; then . "/etc/lockd/nodes/$POD_NAME"; fi
              LOCKD_DATA_DIR=/var/lib/lockd/node-$LOCKD_NODE_ID
              exec lockd
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: LOCKD_CLIENT_ADVERTISE, value: "$(POD_NAME).lockd:7420"}
            - {name: LOCKD_PEER_ADVERTISE, value: "$(POD_NAME).lockd:7421"}
            - {name: LOCKD_PEERS, value: "1=lockd-0.lockd:7421,2=lockd-1.lockd:7421,3=lockd-2.lockd:7421"}
          ports:
            - {name: clients, containerPort: 7420}
            - {name: peers, containerPort: 7421}
          # The node is ready if it leads, or follows a leader and lags by at most 10,000 log entries.
          readinessProbe:
            exec:
              command:
                - /bin/sh
                - -euc
                - |
                  node=127.0.0.1:7420
                  applied() {
                    lockctl get readiness --endpoints "$node" --timeout 1s --json "$@" |
                      sed 's/.*"applied_index":\([0-9]*\).*/\1/'
                  }
                  lockctl health --endpoint "$node" --timeout 1s
                  newest=$(applied) # reads from the leader; --stale reads from this node
                  [ "$(($(applied --stale) + 10000))" -ge "$newest" ]
            periodSeconds: 5
            timeoutSeconds: 4
          # Checks only that the node responds. Restarting a node that has no leader would not restore the majority.
          livenessProbe:
            exec: {command: [lockctl, status, --endpoints, "127.0.0.1:7420", --timeout, 5s]}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 6
          resources: # no CPU limit, because throttling would delay heartbeats
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockd}
            - {name: nodes, mountPath: /etc/lockd/nodes}
      volumes:
        - name: nodes
          configMap: {name: lockd-nodes, optional: true}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
