apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels: &labels { app.kubernetes.io/name: orders }
  template:
    metadata:
      labels: *labels
    spec:
      automountServiceAccountToken: false
      # A service named settee would set SETTEE_* variables, which the runtime refuses as unknown.
      enableServiceLinks: false
      # The application's preStop hook (15 s), its exit (20 s), and the runtime's --stop-limit (25 s).
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # With this restart policy, the runtime starts before the application and stops after it.
        - name: runtime
          image: settee-runtime
          restartPolicy: Always
          args:
            - --app-id=orders
            - --app-port=8000
            - --resources-path=/etc/settee/resources
            - --drain-timeout=10s
            # With a certificate, every port requires TLS. The application calls the API without it.
            - --allow-plaintext=runtime=127.0.0.1
            # The runtime listens on the pod's address, and registers that address.
            - --rpc.host=$(POD_IP)
            - --rpc.port=12200
          # Only the runtime gets the control plane's token and the passwords of the stores.
          envFrom:
            - secretRef: { name: orders-env }
          env:
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: DAPR_HTTP_PORT, value: '3500' }
            - { name: DAPR_GRPC_PORT, value: '50001' }
            - name: SETTEE_URL
              value: https://settee-0.nodes.settee.svc:7091,https://settee-1.nodes.settee.svc:7091,https://settee-2.nodes.settee.svc:7091
            - { name: SETTEE_TLS_CA, value: /etc/settee/tls/ca.crt }
            - { name: SETTEE_TLS_CERT, value: /etc/settee/tls/orders.crt }
            - { name: SETTEE_TLS_KEY, value: /etc/settee/tls/orders.key }
            - { name: SETTEE_TLS_NAME, value: member }
            - { name: XDG_STATE_HOME, value: /var/lib/settee }
          ports:
            - { name: rpc, containerPort: 12200 }
          # The application starts after this probe. `ready` waits for the application, so it would never succeed here.
          startupProbe:
            exec: { command: [node, /opt/settee/runtime-hook.js, alive] }
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 60
          readinessProbe:
            exec: { command: [node, /opt/settee/runtime-hook.js, ready] }
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            exec: { command: [node, /opt/settee/runtime-hook.js, alive] }
            periodSeconds: 30
            timeoutSeconds: 20
            # Each probe starts a process, which is slow on an overloaded machine.
            failureThreshold: 6
          # The kubelet runs the preStop hooks of both containers at the same time.
          lifecycle:
            preStop:
              exec: { command: [node, /opt/settee/runtime-hook.js, drain] }
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: { cpu: 100m, memory: 192Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: resources, mountPath: /etc/settee/resources, readOnly: true }
            - { name: tls, mountPath: /etc/settee/tls, readOnly: true }
            - { name: cache, mountPath: /var/lib/settee }
      containers:
        - name: orders
          image: orders
          env:
            - { name: APP_PORT, value: '8000' }
            - { name: DAPR_HTTP_PORT, value: '3500' }
            - { name: DAPR_GRPC_PORT, value: '50001' }
          # Delays SIGTERM until the runtime has drained, so it must be longer than --drain-timeout.
          lifecycle:
            preStop:
              sleep: { seconds: 15 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
      volumes:
        - { name: resources, configMap: { name: orders-resources } }
        # With the cached settings, the runtime can restart while the control plane is down.
        - { name: cache, emptyDir: {} }
        # 288 is the mode 0440.
        - { name: tls, secret: { secretName: orders-tls, defaultMode: 288 } }
