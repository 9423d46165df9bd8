# Restores a backup into the volumes of lockd.yaml. Follow "Restoring" in docs/reference/containers.md.
#
# Each pod reads the backup from `kubectl attach`, so the volumes may be on different machines or in different zones.
# The pods have the names of the nodes' pods. Kubernetes therefore refuses to create one while its node exists, and
# cannot start a node with its old data while a waiting or failed restore exists. Delete these pods by their label:
# after the restore, `kubectl delete -f` with this file would restart all nodes at once.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Pod
    metadata:
      name: lockd-0
      labels: &labels {app.kubernetes.io/name: lockd-restore}
    spec:
      <<: &restore
        restartPolicy: Never
        terminationGracePeriodSeconds: 1
        automountServiceAccountToken: false
        enableServiceLinks: false
        securityContext:
          runAsNonRoot: true
          runAsUser: 7420
          runAsGroup: 7420
          fsGroup: 7420
          fsGroupChangePolicy: OnRootMismatch
          seccompProfile: {type: RuntimeDefault}
        topologySpreadConstraints: # a new volume may stay on the machine of its first pod
          - topologyKey: kubernetes.io/hostname
            maxSkew: 1
            whenUnsatisfiable: ScheduleAnyway
            labelSelector: {matchLabels: *labels}
        containers:
          - name: restore
            image: lockd:0.9.0
            command: [/usr/bin/lockd, restore, "-", --config, "/etc/lockd/nodes/$(POD_NAME)", --move-aside]
            # Each pod with its node-id from lockd-config.
            args: [--peers, "1=lockd-0.lockd:7421,2=lockd-1.lockd:7421,3=lockd-2.lockd:7421"]
            stdin: true
            stdinOnce: true
            env:
              - name: POD_NAME
                valueFrom: {fieldRef: {fieldPath: metadata.name}}
              - {name: LOCKD_DATA_DIR, value: ""} # the image's value would override the configuration file
              - {name: LOCKD_CLIENT_ADVERTISE, value: "$(POD_NAME).lockd:7420"}
              - {name: LOCKD_PEER_ADVERTISE, value: "$(POD_NAME).lockd:7421"}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            volumeMounts:
              - {name: data, mountPath: /var/lib/lockd}
              - {name: nodes, mountPath: /etc/lockd/nodes}
      volumes:
        - &nodes {name: nodes, configMap: {name: lockd-config}}
        - {name: data, persistentVolumeClaim: {claimName: data-lockd-0}}
  - apiVersion: v1
    kind: Pod
    metadata: {name: lockd-1, labels: *labels}
    spec:
      <<: *restore
      volumes: [*nodes, {name: data, persistentVolumeClaim: {claimName: data-lockd-1}}]
  # For each further node, copy this item, and change the number in both names.
  - apiVersion: v1
    kind: Pod
    metadata: {name: lockd-2, labels: *labels}
    spec:
      <<: *restore
      volumes: [*nodes, {name: data, persistentVolumeClaim: {claimName: data-lockd-2}}]
