/** The settings for the tokens of a process. */
import type { Config, ConfigSchema, Secret, TokenList } from '@settee/kit/internal'

/** The settings besides `token`. */
export const tokenSettings = {
  'token-file': {
    type: 'string',
    default: '',
    summary: 'File that holds the value of --token. It is read again when it changes.',
  },
  'metrics-token': {
    type: 'secret',
    default: '',
    summary: 'Token that opens only /metrics. With NEW,OLD both are accepted.',
  },
  'metrics-token-file': {
    type: 'string',
    default: '',
    summary: 'File that holds the value of --metrics-token. It is read again when it changes.',
  },
} as const satisfies ConfigSchema

export type TokenConfig = Partial<Config<typeof tokenSettings> & { readonly token: Secret }>

/** By the key of the setting. */
export type Tokens = Readonly<Record<'token' | 'metrics-token', TokenList>>
