# Saves a backup every day, and keeps the newest 14. See "Backups" in docs/reference/containers.md.
# Deleting the claim, as `kubectl delete -f` does with this file, can delete the backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lockd-backups
  labels: {app.kubernetes.io/name: lockd-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: lockd-backup
  labels: {app.kubernetes.io/name: lockd-backup}
spec:
  schedule: "17 2 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3600 # a stuck job would prevent all later ones
      template:
        metadata:
          labels: {app.kubernetes.io/name: lockd-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 7420
            runAsGroup: 7420
            fsGroup: 7420
            fsGroupChangePolicy: OnRootMismatch # keeps the backups private to their owner
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: lockd:0.9.0
              command: [/usr/bin/lockctl, snapshot, save, --keep, "14", /backups, --timeout, 1m]
              envFrom:
                - configMapRef: {name: lockd-tls, optional: true}
              env:
                - {name: LOCKD_ENDPOINTS, value: "lockd-clients:7420"}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tls, mountPath: /etc/lockd/admin-tls} # the path that lockd-tls sets for lockctl
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: lockd-backups}
            - name: tls
              secret: {secretName: lockd-backup, optional: true, defaultMode: 288} # 0440
