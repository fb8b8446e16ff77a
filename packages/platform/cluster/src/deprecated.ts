/** Names of earlier releases that still work. */
import type { Engine } from './core/engine.ts'

/** The former form of an engine, which `readCut` also accepts. */
export interface FormerEngine extends Omit<Engine, 'readLease'> {
  /** @deprecated Use `readLease`. */
  readonly look: Engine['readLease']
}

/** Adapts an engine that has `look` in place of `readLease`. Returns other engines unchanged. */
export function toCurrentEngine(engine: Engine | FormerEngine): Engine {
  if ('readLease' in engine) return engine
  return new Proxy({} as Engine, {
    get: (_, name: keyof Engine) => engine[name === 'readLease' ? 'look' : name]?.bind(engine),
  })
}
