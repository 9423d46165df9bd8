# A cluster of three lockd nodes. docs/kubernetes.md says how to start, restart and repair it.
apiVersion: v1
kind: Service
metadata:
  name: lockd
  labels: {app.kubernetes.io/name: lockd}
spec:
  # Gives each node a name, lockd-0.lockd to lockd-2.lockd. Also before it is ready: the first start needs all of them.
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
  # A node is ready only when a majority is there, so none waits for the one before. Updates go one by one all the same,
  # but wait only for the nodes that they have restarted: before one begins, all three must be ready.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10 # time to get the newest log entries
  selector:
    matchLabels: {app.kubernetes.io/name: lockd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lockd}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # a service lockd-x would add variables that begin with LOCKD_
      securityContext:
        runAsNonRoot: true
        runAsUser: 7420
        runAsGroup: 7420
        fsGroup: 7420
        fsGroupChangePolicy: OnRootMismatch # leaves the files of lockd to their owner alone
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
            # lockd-0 is node 1, unless the config map lockd-nodes gives it another number, as after a loss of its data.
            # A directory belongs to one number for ever.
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
          # Does it lead, or follow a leader, and is it at most 10,000 log entries behind? Updates wait for that.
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
                  newest=$(applied) # the leader answers, and with --stale this node
                  [ "$(($(applied --stale) + 10000))" -ge "$newest" ]
            periodSeconds: 5
            timeoutSeconds: 4
          # Does it answer at all? A node without a leader must not be restarted: that brings no majority back.
          livenessProbe:
            exec: {command: [lockctl, status, --endpoints, "127.0.0.1:7420", --timeout, 5s]}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 6
          resources: # without a limit for the processor, which would delay heartbeats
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
