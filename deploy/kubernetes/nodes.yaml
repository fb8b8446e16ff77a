# Generated from deploy/helm/settee/templates/nodes.yaml by npm run deploy:generate.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: settee
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: settee }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: settee
spec:
  serviceName: nodes
  replicas: 3
  # Start all pods together: after a full outage, a node may have to wait for the node that has the messages.
  podManagementPolicy: Parallel
  # Kubernetes would replace pods by ordinal, but followers must go first; see docs/operations/backup.md.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: settee }
  template:
    metadata:
      labels: { app.kubernetes.io/name: settee }
    spec:
      automountServiceAccountToken: false
      # Must be longer than --stop-limit.
      terminationGracePeriodSeconds: 30
      # A Service named settee would set SETTEE_* variables, which Settee refuses as unknown.
      enableServiceLinks: false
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
              labelSelector: { matchLabels: { app.kubernetes.io/name: settee } }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: settee } }
      containers:
        - name: settee
          image: settee
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          envFrom:
            - secretRef: { name: settee-env }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: SETTEE_CLUSTER_ADVERTISE, value: $(POD).nodes.$(NAMESPACE).svc }
            - { name: SETTEE_TX_ADVERTISE, value: $(POD).nodes.$(NAMESPACE).svc:8091 }
            - { name: SETTEE_TLS_CA, value: /etc/settee/node/ca.crt }
            - { name: SETTEE_TLS_CERT, value: /etc/settee/node/tls.crt }
            - { name: SETTEE_TLS_KEY, value: /etc/settee/node/tls.key }
            - { name: SETTEE_LOGIN_ENABLED, value: 'true' }
            - { name: SETTEE_LOGIN_ADMIN_PASSWORD_FILE, value: /etc/settee/node/admin-password }
          ports:
            - { name: cluster, containerPort: 7092 }
            - { name: config, containerPort: 7093 }
            - { name: http, containerPort: 7091 }
            - { name: job, containerPort: 7094 }
            - { name: mq, containerPort: 7095 }
            - { name: observe, containerPort: 4318 }
            - { name: partition, containerPort: 7098 }
            - { name: registry, containerPort: 9600 }
            - { name: state, containerPort: 7096 }
            - { name: tx, containerPort: 8091 }
          # A node serves no HTTP while it replays the journal, or waits for the database or a majority.
          startupProbe:
            httpGet: { scheme: HTTPS, port: http, path: /health }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 43200
          readinessProbe:
            httpGet: { scheme: HTTPS, port: http, path: /ready }
            periodSeconds: 2
            timeoutSeconds: 5
          # Restarts a node that has given no answer for ten minutes. It has lost the lead long before.
          livenessProbe:
            httpGet: { scheme: HTTPS, port: http, path: /health }
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 20
          resources: { limits: { memory: 2Gi }, requests: { cpu: '1', memory: 2Gi } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/settee }
            - { name: files, mountPath: /etc/settee/node, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        # 288 is the mode 0440.
        - name: files
          secret: { secretName: settee-files, defaultMode: 288 }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ ReadWriteOnce ]
        resources:
          requests: { storage: 40Gi }
