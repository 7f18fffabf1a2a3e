# Any two operators approve the clients and rights of all nodes. See docs/operations/clients.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TAE_NODE_ACCESS_APPROVALS, value: "2"}}
