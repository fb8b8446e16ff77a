/** Flags that many commands share. */
import { userInfo } from 'node:os'
import type { ConfigSchema } from '@settee/kit/internal'
import { processSettings, tlsSettings } from '../index.ts'
import { tokenSettings } from '../token-settings.ts'

/** For commands that call the control plane. */
export const connectionOptions: ConfigSchema = {
  url: processSettings.url,
  token: processSettings.token,
  'token-file': {
    ...tokenSettings['token-file'],
    summary: 'File that holds the value of --token.',
  },
  ...tlsSettings,
  timeout: { type: 'durationMs', default: 30_000, summary: 'Maximum time to wait for the answer.' },
  json: booleanOption('Print the answer as JSON.'),
}

/** For commands that send a change. */
export const changeOptions: ConfigSchema = {
  by: {
    type: 'string',
    default: findUserName(),
    summary: 'Your name, for the change log.',
  },
  why: { type: 'string', default: '', summary: 'The reason, for the change log.' },
  'request-id': {
    type: 'string',
    default: '',
    summary: 'Repeat an unanswered change without doubling it. Default: a new id.',
  },
}

/** A flag that is off unless it is given. */
export function booleanOption(summary: string): {
  readonly type: 'boolean'
  readonly default: false
  readonly summary: string
} {
  return { type: 'boolean', default: false, summary }
}

/** Empty if the user has no name, as in a container that runs under a numeric user id. */
function findUserName(): string {
  try {
    return userInfo().username
  } catch {
    return ''
  }
}
