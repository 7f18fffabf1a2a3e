# Creates the volume and identity of node n1, once. The log is its descriptor.
# See docs/kubernetes.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: tae-n1}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi} # mostly the audit log
---
apiVersion: batch/v1
kind: Job
metadata: {name: tae-n1-init}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false # a service called tae-node would set TAE_NODE_* variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: init
          image: registry.example.org/tae
          args: [init, --dir, /data/node, --name, n1, --passphrase-file, /secret/passphrase,
                 --cluster, prod, --addr, "n1.example.org:7700", --output, "-"]
          # For backups, add --backup-dir /backups --backup-recipient age1pq1..., and mount a
          # volume there in node.yaml that does not share the fate of this one.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: tae-n1}}
        - {name: secret, secret: {secretName: tae-n1, defaultMode: 0440}}
