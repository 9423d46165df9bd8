# A temporary pod for listing and copying the backups of cronjob.yaml, because lockd's image has no ls or cat.
# See "Backups" in docs/reference/containers.md.
apiVersion: v1
kind: Pod
metadata:
  name: lockd-backups
  labels: {app.kubernetes.io/name: lockd-backup}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 7420
    runAsGroup: 7420
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: reader
      image: docker.io/library/busybox:1.37
      command: [sleep, "3600"] # then a forgotten pod frees the volume for the next backup
      workingDir: /backups
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backups, mountPath: /backups, readOnly: true}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: lockd-backups}
