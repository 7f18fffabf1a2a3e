# An application with the transit agent as a sidecar. See docs/kubernetes.md.
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  replicas: 3
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # a service called tae-node would set TAE_NODE_* variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: tae-agent
          restartPolicy: Always # starts before the application and stops after it
          image: registry.example.org/tae:VERSION
          command: [/usr/local/bin/tae-client]
          # Add --serve with the application's keysets, or the probe passes with any keyset.
          args: [agent, --config, /secret/client.yaml, --listen, "127.0.0.1:8200", --token-file, /secret/token, --metrics-listen, "0.0.0.0:9771"]
          ports:
            - {name: tae-metrics, containerPort: 9771}
          startupProbe: # stops a rollout whose sidecar cannot encrypt; a later outage removes no pod
            httpGet: {path: /readyz, port: tae-metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          resources:
            requests: {cpu: 50m, memory: 512Mi} # for batches of up to 1,000 items; see docs/operations/sizing.md
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
      containers:
        - name: application
          image: registry.example.org/orders:VERSION
          env:
            - {name: VAULT_ADDR, value: "http://127.0.0.1:8200"}
            - name: VAULT_TOKEN
              valueFrom:
                secretKeyRef: {name: orders-tae, key: token}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        - {name: secret, secret: {secretName: orders-tae, defaultMode: 0440}}
