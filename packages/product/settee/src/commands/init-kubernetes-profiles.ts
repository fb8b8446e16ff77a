/** The lines of a new project's manifest that depend on where its control plane runs. */
import type { TemplateService } from './init-templates.ts'

export interface Profile {
  /** What the user must fill in. */
  readonly placeholders: string
  /** The page of the manual with the steps. */
  readonly guide: string
  readonly secrets: readonly string[]
  readonly replicas: string
  readonly variables: readonly string[]
  readonly ports: readonly string[]
  readonly startupPeriodSeconds: number
  readonly readinessPeriodSeconds: number
  readonly requests: string
  readonly limits: string
  readonly mounts: readonly string[]
  readonly volumes: string
}

const controlPlaneUrl = [0, 1, 2]
  .map((index) => `https://settee-${index}.settee-nodes.settee.svc:7091`)
  .join(',')

export function profileOf({ name, isEmbedded }: TemplateService): Profile {
  return isEmbedded ? createEmbeddedProfile(name) : createClientProfile(name)
}

function createClientProfile(name: string): Profile {
  return {
    placeholders: 'the image and SETTEE_URL',
    guide: 'operations/deploy-application.md',
    secrets: [
      `${name}-settee-token: the key "token", from "settee access create-token ${name}"`,
      `${name}-settee-tls: the chart creates it with --set applications.${name}.namespace=NAMESPACE`,
    ],
    replicas: '  replicas: 2',
    variables: [
      `{ name: SETTEE_URL, value: '${controlPlaneUrl}' }`,
      '{ name: SETTEE_TOKEN_FILE, value: /etc/settee/token/token }',
      '{ name: SETTEE_TLS_CA, value: /etc/settee/tls/ca.crt }',
      '{ name: SETTEE_TLS_CERT, value: /etc/settee/tls/tls.crt }',
      '{ name: SETTEE_TLS_KEY, value: /etc/settee/tls/tls.key }',
      '{ name: SETTEE_TLS_NAME, value: member }',
      '{ name: SETTEE_CONFIG_COPY_DIR, value: /var/cache/settee }',
      '{ name: SETTEE_HOST, value: 0.0.0.0 }',
      '{ name: SETTEE_RPC_HOST, valueFrom: { fieldRef: { fieldPath: status.podIP } } }',
      "{ name: SETTEE_RPC_PORT, value: '12200' }",
    ],
    ports: ['{ name: rpc, containerPort: 12200 }'],
    startupPeriodSeconds: 2,
    readinessPeriodSeconds: 5,
    requests: '{ cpu: 100m, memory: 192Mi }',
    limits: '{ memory: 512Mi }',
    mounts: [
      '{ name: token, mountPath: /etc/settee/token, readOnly: true }',
      '{ name: tls, mountPath: /etc/settee/tls, readOnly: true }',
    ],
    volumes: `        # 288 is the mode 0440.
        - { name: token, secret: { secretName: ${name}-settee-token, defaultMode: 288 } }
        - { name: tls, secret: { secretName: ${name}-settee-tls, defaultMode: 288 } }
        # With its cached settings, rules and addresses, a container restarts without the control plane.
        - { name: cache, emptyDir: { sizeLimit: 256Mi } }`,
  }
}

function createEmbeddedProfile(name: string): Profile {
  return {
    placeholders: 'the image',
    guide: 'embedded/production.md',
    secrets: [`${name}-console: the key "password", with at least 20 random characters`],
    replicas: `  # A new pod takes over from the running one, so a second replica would stay unready.
  replicas: 1`,
    variables: [
      '{ name: SETTEE_EMBEDDED_DATA, value: /var/cache/settee }',
      `{ name: CONSOLE_PASSWORD, valueFrom: { secretKeyRef: { name: ${name}-console, key: password } } }`,
    ],
    ports: [],
    // From the takeover until these probes succeed, no pod accepts work.
    startupPeriodSeconds: 1,
    readinessPeriodSeconds: 1,
    requests: '{ cpu: 250m, memory: 384Mi }',
    limits: '{ memory: 1Gi }',
    mounts: [],
    volumes: `        # Traces and caches. Workflows, jobs and messages are in the database.
        - { name: cache, emptyDir: { sizeLimit: 1Gi } }`,
  }
}
