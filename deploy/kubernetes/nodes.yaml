apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: settee
spec:
  serviceName: nodes
  replicas: 3
  # Start all pods together: after a full outage, a node may have to wait for the node that has the messages.
  podManagementPolicy: Parallel
  # Kubernetes would replace pods by ordinal, but followers must go first; see docs/operations/upgrade.md.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: &labels { app.kubernetes.io/name: settee }
  template:
    metadata:
      labels: *labels
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Must be longer than --stop-limit.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: *labels }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: *labels }
      containers:
        - name: settee
          image: settee
          envFrom:
            - secretRef: { name: settee-env }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: SETTEE_CLUSTER_ADVERTISE, value: $(POD).nodes.$(NAMESPACE).svc }
            - { name: SETTEE_TX_ADVERTISE, value: '$(POD).nodes.$(NAMESPACE).svc:8091' }
            - { name: SETTEE_TLS_CA, value: /etc/settee/node/ca.crt }
            - { name: SETTEE_TLS_CERT, value: /etc/settee/node/tls.crt }
            - { name: SETTEE_TLS_KEY, value: /etc/settee/node/tls.key }
            - { name: SETTEE_LOGIN_ENABLED, value: 'true' }
            - { name: SETTEE_LOGIN_ADMIN_PASSWORD_FILE, value: /etc/settee/node/admin-password }
          ports:
            - { name: observe, containerPort: 4318 }
            - { name: http, containerPort: 7091 }
            - { name: cluster, containerPort: 7092 }
            - { name: config, containerPort: 7093 }
            - { name: job, containerPort: 7094 }
            - { name: mq, containerPort: 7095 }
            - { name: state, containerPort: 7096 }
            - { name: tx, containerPort: 8091 }
            - { name: registry, containerPort: 9600 }
          readinessProbe:
            httpGet: { scheme: HTTPS, port: http, path: /ready }
            periodSeconds: 2
            timeoutSeconds: 2
          # Kills a process that hangs for a minute, but not one that is starting or waiting for the database.
          livenessProbe:
            exec: { command: [node, /opt/settee/probe.js, alive] }
            periodSeconds: 20
            timeoutSeconds: 10
          terminationMessagePolicy: FallbackToLogsOnError
          # There is no CPU limit, because a throttled leader delays all clients.
          resources:
            requests: { cpu: '1', memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/settee }
            - { name: files, mountPath: /etc/settee/node, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: files, secret: { secretName: settee-files, defaultMode: 0440 } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 40Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: settee
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: settee }
