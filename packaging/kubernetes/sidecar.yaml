# An application with an agent as a sidecar, for Kubernetes 1.29 or later. Each pod is a member
# that gets traffic while the application passes its check. docs/reference/containers.md
# explains how to install it.
#
# Kubernetes stops a sidecar after the application, which is too late to tell the load
# balancers. But it runs all preStop hooks at once. So the agent drains the member, the
# application serves for another five seconds and stops, and then the agent leaves.

apiVersion: v1
kind: Service
metadata:
  name: web-seeds
spec:
  # The name resolves to the addresses of all pods, also of those that are still starting.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: web
  ports:
    - name: serf
      port: 7946
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 7946
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: serf
          image: registry.example.com/serf
          # This makes an init container a sidecar.
          restartPolicy: Always
          # Without /etc/serf, which sets a snapshot. The preStop hook also runs after a failed
          # liveness probe, and with a snapshot the restarted agent would stay drained.
          args: [agent, -config-dir=/run/secrets/serf]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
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
            # $(NAME) works only for variables that are defined above.
            - name: SERF_LOCAL_CONFIG
              value: |
                {
                  "node_name": "$(POD_NAME)",
                  "bind": "$(POD_IP)",
                  "http_addr": "$(POD_IP):7380",
                  "rpc_auth": "$(SERF_RPC_AUTH)",
                  "tokens_file": "/run/secrets/serf-tokens/tokens",
                  "retry_join": ["web-seeds"],
                  "leave_on_terminate": true,
                  "tags": { "role": "web", "port": "8080" },
                  "allow_drain": true,
                  "checks": [{
                    "name": "web",
                    "http": "http://127.0.0.1:8080/",
                    "interval": "2s"
                  }]
                }
          ports:
            - name: gossip-tcp
              containerPort: 7946
            - name: gossip-udp
              containerPort: 7946
              protocol: UDP
            - name: serf-http
              containerPort: 7380
          # The application starts when this passes. There is no readiness probe: it would take
          # the application out of its Services whenever the agent is alone.
          startupProbe:
            httpGet:
              path: /healthz
              port: serf-http
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: serf-http
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [serf, drain, -reason=pod is stopping]
          resources:
            requests:
              cpu: 20m
              memory: 100Mi
            limits:
              memory: 1Gi
          securityContext:
            runAsUser: 7946
            runAsGroup: 7946
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: settings
              mountPath: /run/secrets/serf
              readOnly: true
            - name: tokens
              mountPath: /run/secrets/serf-tokens
              readOnly: true
      containers:
        # Put your application here, and keep the preStop hook.
        - name: web
          image: nginxinc/nginx-unprivileged:stable
          env:
            # For an application that reports to a ttl check, sets tags or follows events.
            - name: SERF_RPC_AUTH
              valueFrom:
                secretKeyRef:
                  name: serf-tokens
                  key: app
          ports:
            - name: http
              containerPort: 8080
          readinessProbe:
            httpGet:
              path: /
              port: http
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
      volumes:
        - name: settings
          secret:
            secretName: serf
            defaultMode: 0440
        - name: tokens
          secret:
            secretName: serf-tokens
            defaultMode: 0440
