/** `runMove` with the option `say` of earlier releases. */
import type { Rules } from '../core/rules.ts'
import * as current from '../server/run-move.ts'
import type { ProxySettings } from '../server/settings.ts'

/** The former form of `MoveRequest`, which `runMove` also accepts. */
export interface FormerMoveRequest {
  readonly step: 'forward' | 'back' | 'finish' | 'status'
  /** @deprecated Use `onProgress`. */
  readonly say: (message: string) => void
  readonly signal: AbortSignal
}

export async function runMove(
  rules: Rules,
  settings: ProxySettings,
  request: current.MoveRequest | FormerMoveRequest,
): Promise<void> {
  const onProgress = 'onProgress' in request ? request.onProgress : request.say
  await current.runMove(rules, settings, { step: request.step, signal: request.signal, onProgress })
}
