# All three nodes in one Kubernetes cluster, to try things out: its administrator has every
# share. In production, apply n1, n2 and n3 to different clusters. See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [n1, n2, n3]
