# A new node with the safeguards of the installation guide. Apply it through a node's directory.
# See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../nodes/base, backups.yaml]
# components: [../../access-approvals] # the guide uses it; nodes that exist must move over first
images:
  - {name: registry.example.org/tae, newName: registry.example.org/tae, newTag: VERSION} # set your own
patches:
  - target: {kind: PersistentVolumeClaim}
    patch: |
      - {op: add, path: /metadata/labels/part, value: volumes} # a restore needs them without the job
  - target: {kind: Job}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--require-full-checks"}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--destroy-min-wait=7d"}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--backup-dir=/backups/node"}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--backup-recipient=/secret/recipient"}
  - target: {kind: StatefulSet}
    patch: |
      # A restore writes the path on the operator's machine into node.yaml.
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TAE_NODE_PASSPHRASE_FILE, value: /secret/passphrase}}
      # Older entries are deleted. Keep it below the size of the volume, which is 10Gi.
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TAE_NODE_AUDIT_RETAIN_BYTES, value: 8GiB}}
  - target: {kind: "Job|StatefulSet"}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: backups, mountPath: /backups}}
      - {op: add, path: /spec/template/spec/volumes/-, value: {name: backups, persistentVolumeClaim: {claimName: tae-backups}}}
