# What all nodes share. Apply it through a node's directory, in two steps: -l step=init once,
# and then -l step=run. See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [init.yaml, node.yaml, inputs.yaml]
images:
  - {name: registry.example.org/tae, newName: registry.example.org/tae, newTag: latest} # set your own
