# A daily pass over the stores of one keyset. See docs/rotation.md. It expects two Secrets:
#   tae-rotate: stores.yaml, client.yaml, client.yaml.keysets, cluster.yaml and client.key
#   tae-rotate-env: database URLs and AWS variables
# Mount a volume for each path in stores.yaml.
apiVersion: batch/v1
kind: CronJob
metadata: {name: tae-rotate}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A pass that hangs keeps the later ones from starting. To end it after 20 hours, add this.
      # It must exceed your longest pass. An interrupted pass loses nothing.
      # activeDeadlineSeconds: 72000
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false # a service called tae-node would set TAE_NODE_* variables
          securityContext:
            runAsNonRoot: true
            # Set these three to the application's user, group and fsGroup. A rotated file belongs to
            # this user, and the kubelet gives a volume to fsGroup, so other values lock the application out.
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: rotate
              image: registry.example.org/tae
              command: [/usr/local/bin/tae-client]
              args: [rotate, --config, /secret/client.yaml, --stores, /secret/stores.yaml]
              envFrom:
                - secretRef: {name: tae-rotate-env}
              resources:
                requests: {cpu: 500m, memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: secret, mountPath: /secret, readOnly: true}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: secret, secret: {secretName: tae-rotate, defaultMode: 0440}}
            - {name: tmp, emptyDir: {}}
