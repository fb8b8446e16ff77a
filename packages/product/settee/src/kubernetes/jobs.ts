/** Reads the command lines of the Jobs in deploy/helm/settee. They are not a public interface. */
import { fileURLToPath } from 'node:url'
import { print, usageError } from '@settee/boot/internal/cli'
import { parseConfig, readVariable, Secret, TokenList } from '@settee/kit/internal'
import type { ConfigSchema } from '@settee/kit/internal'
import { ApiServer } from './api-server.ts'
import { restoreBackup, takeBackup } from './backups.ts'
import { upgradeNodes } from './upgrade.ts'

const folder = { type: 'string', default: '', summary: 'The folder with the backups.' } as const

export const jobOptions = {
  upgrade: {
    'stateful-set': { type: 'string', default: '', summary: 'The name of the StatefulSet.' },
    'node-timeout': { type: 'durationMs', default: 240_000, summary: 'Maximum time for a node.' },
    ca: { type: 'string', default: '', summary: 'The file with the CA of the nodes.' },
    account: {
      type: 'string',
      default: '/var/run/secrets/kubernetes.io/serviceaccount',
      summary: 'The folder of the service account.',
    },
  },
  backup: {
    folder,
    prefix: { type: 'string', default: '', summary: 'The start of the file names.' },
    keep: { type: 'integer', default: 7, summary: 'The number of backups that stay.' },
    'password-file': { type: 'string', default: '', summary: 'The password of the user admin.' },
  },
  restore: {
    folder,
    file: { type: 'string', default: '', summary: 'The backup; empty means the newest.' },
  },
} as const satisfies Record<string, ConfigSchema>

export async function runJob([job, ...argv]: readonly string[]): Promise<void> {
  const file = fileURLToPath(new URL('../../bin/settee.js', import.meta.url))
  const settee = { file, env: process.env }
  if (job === 'upgrade') return runUpgrade(argv)
  if (job === 'backup') {
    const { config } = parseConfig(jobOptions.backup, { argv })
    return print(await takeBackup(settee, { ...config, passwordPath: config['password-file'] }))
  }
  if (job === 'restore') {
    const { config } = parseConfig(jobOptions.restore, { argv })
    return print(await restoreBackup(settee, config.folder, config.file))
  }
  throw usageError(`the job must be one of: ${Object.keys(jobOptions).join(', ')}`)
}

function runUpgrade(argv: readonly string[]): Promise<void> {
  const { config } = parseConfig(jobOptions.upgrade, { argv })
  return upgradeNodes({
    apiServer: new ApiServer({
      host: readVariable('KUBERNETES_SERVICE_HOST') ?? 'kubernetes.default.svc',
      port: Number(readVariable('KUBERNETES_SERVICE_PORT') ?? 443),
      accountFolder: config.account,
    }),
    statefulSet: config['stateful-set'],
    caPath: config.ca,
    tokens: new TokenList(new Secret(readVariable('SETTEE_TOKEN') ?? '')).tokens,
    nodeTimeoutMs: config['node-timeout'],
    // With two tokens, this stays below the nodes' limit for wrong tokens.
    pollMs: 2000,
    log: print,
  })
}
