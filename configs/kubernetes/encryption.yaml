# For kube-apiserver --encryption-provider-config. If the cluster already has such a file, add the
# kms line to that file instead, since it may hold the only copy of a key. See docs/kubernetes.md.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - kms: {apiVersion: v2, name: tae, endpoint: "unix:///run/tae-kms/kms.sock", timeout: 10s}
      # The cluster's present providers stay here, with their keys, until all Secrets are rewritten:
      # - aescbc: {keys: [{name: key1, secret: PRESENT_KEY}]}
      - identity: {} # reads unencrypted Secrets; remove it once all are rewritten
