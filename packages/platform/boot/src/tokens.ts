/** The tokens of a process: its own, and the one for reading its metrics. */
import { Secret, TokenList, type Config, type ConfigSchema } from '@settee/kit/internal'
import { badOption } from './errors.ts'
import type { Module } from './module.ts'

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

export interface OpenedTokens {
  readonly tokens: Tokens
  /** They keep the tokens current while they run. Empty if no token comes from a file. */
  readonly modules: readonly Module[]
}

/** @throws SETTEE_BOOT_BAD_OPTION, also for a file that is empty or cannot be read. */
export async function openTokens(config: TokenConfig): Promise<OpenedTokens> {
  const { token = new Secret(''), 'metrics-token': metricsToken = new Secret('') } = config
  const tokens = { token: new TokenList(token), 'metrics-token': new TokenList(metricsToken) }
  checkDistinct(tokens)
  if (!config['token-file'] && !config['metrics-token-file']) return { tokens, modules: [] }
  const { followTokenFiles } = await import('./token-files.ts')
  return { tokens, modules: [followTokenFiles(config, tokens, checkDistinct)] }
}

function checkDistinct({ token, 'metrics-token': metricsToken }: Tokens): void {
  const isShared = (one: Secret) => token.tokens.some((other) => other.matches(one.reveal()))
  if (metricsToken.isEmpty || !metricsToken.tokens.some(isShared)) return
  throw badOption('--metrics-token equals --token, and so would open everything; choose another')
}
