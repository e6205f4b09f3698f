# An agent on each node of Kubernetes. The members are the nodes: they have their names and
# addresses, and also find agents on other machines. docs/reference/containers.md explains how to install it.
#
# The agent leaves the cluster on SIGTERM, because the settings in the image say so. Kubernetes
# sends it for what is planned: a new version of the pod, or a graceful shutdown of the node. So
# no rolling update raises an alarm, and no node that was removed stays behind as failed. The
# next pod on the node is the same member again.

apiVersion: v1
kind: ServiceAccount
metadata:
  name: serf
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: serf
rules:
  # Where the other agents are, for the seed `k8s:service=serf`.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: serf
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: serf
subjects:
  - kind: ServiceAccount
    name: serf
---
apiVersion: v1
kind: Service
metadata:
  name: serf
  labels:
    app: serf
spec:
  clusterIP: None
  selector:
    app: serf
  ports:
    - name: serf
      port: 7946
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: serf
spec:
  selector:
    matchLabels:
      app: serf
  template:
    metadata:
      labels:
        app: serf
    spec:
      serviceAccountName: serf
      hostNetwork: true
      tolerations:
        - operator: Exists
      securityContext:
        runAsNonRoot: true
        runAsUser: 7946
        runAsGroup: 7946
        fsGroup: 7946
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: serf
          image: registry.example.com/serf
          args:
            - agent
            - -config-dir=/etc/serf
            - -config-dir=/run/secrets/serf
            - -node=$(NODE_NAME)
            - -bind=$(POD_IP)
            - -retry-join=k8s:service=serf
            - -http-addr=$(POD_IP):7380
            # All programs of the node could use a port on loopback.
            - -rpc-addr=$(SERF_RPC_ADDR)
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # Without tokens, every pod could read the payloads of events at the HTTP port.
            - name: SERF_RPC_AUTH
              valueFrom:
                secretKeyRef:
                  name: serf-tokens
                  key: admin
            - name: SERF_LOCAL_CONFIG
              value: |
                {
                  "rpc_auth": "$(SERF_RPC_AUTH)",
                  "tokens_file": "/run/secrets/serf-tokens/tokens"
                }
            - name: SERF_RPC_ADDR
              value: unix:///var/lib/serf/rpc.sock
          ports:
            - name: gossip-tcp
              containerPort: 7946
            - name: gossip-udp
              containerPort: 7946
              protocol: UDP
            - name: http
              containerPort: 7380
          # As long as the watchdog of the systemd unit waits.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            timeoutSeconds: 5
            failureThreshold: 6
          # An agent that finds no other, perhaps for a wrong key, stops a rolling update.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 20m
              memory: 100Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/serf
            - name: settings
              mountPath: /run/secrets/serf
              readOnly: true
            - name: tokens
              mountPath: /run/secrets/serf-tokens
              readOnly: true
      volumes:
        # The snapshot is for an agent that crashed. A new pod needs none: it asks Kubernetes.
        - name: data
          emptyDir: {}
        - name: settings
          secret:
            secretName: serf
            defaultMode: 0440
        - name: tokens
          secret:
            secretName: serf-tokens
            defaultMode: 0440
