/**
 * The Kubernetes manifest of a new project. A service that embeds no control plane expects the one
 * that Settee's chart installs as the release `settee` in the namespace `settee`.
 */
import { profileOf } from './init-kubernetes-profiles.ts'
import type { Template, TemplateService } from './init-templates.ts'

/** The port that answers the probes, by the code that serves it. */
const probePorts = {
  framework: {
    number: 3000,
    scheme: 'HTTP',
    variables: ['{ name: HOST, value: 0.0.0.0 }', "{ name: PORT, value: '3000' }"],
  },
  // With a certificate, Settee's own ports use TLS.
  serveHttp: {
    number: 8080,
    scheme: 'HTTPS',
    variables: ["{ name: SETTEE_HTTP_API_PORT, value: '8080' }"],
  },
  httpModule: {
    number: 8081,
    scheme: 'HTTPS',
    variables: ["{ name: SETTEE_HTTP_PORT, value: '8081' }"],
  },
} as const

export function createKubernetesManifest({ services }: Template, image: string): string {
  const secrets = services.flatMap((service) => [
    ...profileOf(service).secrets,
    ...(service.database === 'postgres'
      ? [`${service.name}-database: the key "url", with postgres://…`]
      : []),
  ])
  const { placeholders, guide } = profileOf(services[0]!)
  const header = `# Set ${placeholders}, create these Secrets, and run: kubectl apply -f kubernetes.yaml
${secrets.map((secret) => `#   ${secret}\n`).join('')}# The steps are in node_modules/settee/docs/${guide}.
`
  const objects = services.flatMap((service) => [
    createWorkload(service, image),
    ...(service.server === 'httpModule' ? [] : [createService(service)]),
  ])
  return header + objects.join('---\n')
}

function createWorkload(service: TemplateService, image: string): string {
  const { name, database } = service
  const profile = profileOf(service)
  const hasOwnDisk = database === 'sqlite'
  const replicas = hasOwnDisk
    ? `  # A second replica would have its own SQLite database.
  replicas: 1
  serviceName: ${name}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }`
    : `${profile.replicas}
  strategy:
    rollingUpdate: { maxUnavailable: 0 }`
  return `apiVersion: apps/v1
kind: ${hasOwnDisk ? 'StatefulSet' : 'Deployment'}
metadata:
  name: ${name}
spec:
${replicas}
  selector:
    matchLabels: { app.kubernetes.io/name: ${name} }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ${name} }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The preStop hook (5 s), the service's --stop-limit (25 s), and a margin.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
${createContainer(service, image)}
      volumes:
${profile.volumes}
        - { name: tmp, emptyDir: { sizeLimit: 256Mi } }
`
}

function createContainer(service: TemplateService, image: string): string {
  const { number, scheme } = probePorts[service.server]
  const profile = profileOf(service)
  const request = (path: string): string =>
    `httpGet: { port: http, scheme: ${scheme}, path: /actuator/${path} }`
  const mounts = [
    ...profile.mounts,
    '{ name: cache, mountPath: /var/cache/settee }',
    '{ name: tmp, mountPath: /tmp }',
    ...(service.database === 'sqlite' ? ['{ name: data, mountPath: /var/lib/app }'] : []),
  ]
  return `        - name: ${service.name}
          image: ${image}
          command: [node, ${service.main}]
          env:
${formatItems(listVariables(service))}
          ports:
${formatItems([`{ name: http, containerPort: ${number} }`, ...profile.ports])}
          startupProbe:
            ${request('health/liveness')}
            periodSeconds: ${profile.startupPeriodSeconds}
            timeoutSeconds: 5
            failureThreshold: ${300 / profile.startupPeriodSeconds}
          readinessProbe:
            ${request('readiness')}
            periodSeconds: ${profile.readinessPeriodSeconds}
            timeoutSeconds: 5
          # It fails only if the process hangs. A restart would not bring a database or the control plane back.
          livenessProbe:
            ${request('health/liveness')}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          # Delays SIGTERM until Kubernetes has stopped sending requests.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: ${profile.requests}
            limits: ${profile.limits}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
${formatItems(mounts)}`
}

function listVariables(service: TemplateService): readonly string[] {
  const { name, server, database } = service
  const databaseVariables = {
    none: [],
    sqlite: ['{ name: DATA_DIR, value: /var/lib/app/data }'],
    postgres: [
      `{ name: DATABASE_URL, valueFrom: { secretKeyRef: { name: ${name}-database, key: url } } }`,
    ],
  }
  return [
    ...profileOf(service).variables,
    ...probePorts[server].variables,
    ...databaseVariables[database],
  ]
}

function formatItems(items: readonly string[]): string {
  return items.map((item) => `            - ${item}`).join('\n')
}

/** Only for a public API. Callers find an rpc provider through the registry. */
function createService({ name, server }: TemplateService): string {
  const protocol = probePorts[server].scheme.toLowerCase()
  const port = protocol === 'https' ? 443 : 80
  return `apiVersion: v1
kind: Service
metadata:
  name: ${name}
spec:
  selector: { app.kubernetes.io/name: ${name} }
  ports:
    - { name: ${protocol}, port: ${port}, targetPort: http, appProtocol: ${protocol} }
`
}
