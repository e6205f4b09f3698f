# A cluster of pods, in which each member keeps its name and its data: serf-0, serf-1, and so
# on. Your own container can stand beside the agent. docs/reference/containers.md explains how to install it.
#
# The agent leaves the cluster on SIGTERM, because the settings in the image say so. A pod that
# is scaled away has left for good, and its volume is deleted, too. One that is replaced comes
# back under its name, with another address. Members accept that at once from one that has left,
# but not from one that has failed.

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
kind: StatefulSet
metadata:
  name: serf
spec:
  serviceName: serf
  replicas: 3
  # A member is ready when it has found another one, so none can wait for the one before.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Delete
  selector:
    matchLabels:
      app: serf
  template:
    metadata:
      labels:
        app: serf
    spec:
      serviceAccountName: serf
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
            - -bind=$(POD_IP)
            - -retry-join=k8s:service=serf
            - -http-addr=$(POD_IP):7380
          env:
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
        - name: settings
          secret:
            secretName: serf
            defaultMode: 0440
        - name: tokens
          secret:
            secretName: serf-tokens
            defaultMode: 0440
  volumeClaimTemplates:
    # The snapshot, and what else the settings keep there, such as an event log.
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
