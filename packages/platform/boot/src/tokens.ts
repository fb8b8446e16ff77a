/** The tokens of a process: its own, and the one for reading its metrics. */
import { Secret, TokenList } from '@settee/kit/internal'
import { badOption } from './errors.ts'
import type { Module } from './module.ts'
import type { TokenConfig, Tokens } from './token-settings.ts'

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
