/** `readCut` for the engines of earlier releases. */
import type { JournalCut } from '@settee/journal/internal'
import type { Engine } from '../core/engine.ts'
import type { DurablePosition } from '../core/reading.ts'
import * as current from '../server/journal/cut.ts'

/** The former form of an engine, which `readCut` also accepts. */
export interface FormerEngine extends Omit<Engine, 'readLease'> {
  /** @deprecated Use `readLease`. */
  readonly look: Engine['readLease']
}

export async function readCut(
  source: Engine | FormerEngine,
  watermark?: DurablePosition,
): Promise<JournalCut> {
  return current.readCut(toCurrentEngine(source), watermark)
}

/** Adapts an engine that has `look` in place of `readLease`. Returns other engines unchanged. */
function toCurrentEngine(engine: Engine | FormerEngine): Engine {
  if ('readLease' in engine) return engine
  return new Proxy({} as Engine, {
    get: (_, name: keyof Engine) => engine[name === 'readLease' ? 'look' : name]?.bind(engine),
  })
}
