/** The settings `--xxl.…` of the control plane. */
import type { Config, ConfigSchema } from '@settee/kit'
import { hostSetting } from '@settee/kit'

export const settings = {
  enabled: {
    type: 'boolean',
    default: false,
    summary: 'Serves executors as the admin of XXL-Job does.',
  },
  host: { ...hostSetting, summary: 'Address for executors of XXL-Job.' },
  port: { type: 'port', default: 8080, summary: 'Its port (HTTP), with any context path.' },
  token: { type: 'secret', default: '', summary: 'Their access token; it is sent to them too.' },
  peers: {
    type: 'string',
    default: '',
    summary:
      'What they may register besides the address that they call from: 10.1.0.0/16,jobs.example.',
  },
  'executor-timeout': {
    type: 'durationMs',
    default: 90_000,
    summary: 'Silence after which the runs of an executor go to others.',
  },
  concurrency: {
    type: 'integer',
    default: 64,
    summary: 'Runs at once on each executor; in Java each is a thread.',
  },
  'max-executors': { type: 'integer', default: 1000, summary: 'Executors at once.' },
} as const satisfies ConfigSchema

export type AdminConfig = Config<typeof settings>
