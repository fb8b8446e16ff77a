/** What the streams and the callouts of a proxy-wasm filter need of their `WasmFilter`. */
import type { HostContext, ProxyWasmInstance } from '@settee/wasm/internal/host'
import type { WasmFilterConfig } from '../config/model.ts'
import type { Runtime } from '../proxy/runtime.ts'

export interface FilterHost {
  readonly name: string
  readonly subject: string
  readonly config: WasmFilterConfig
  readonly runtime: Runtime
  readonly seesAll: boolean
  /** The streams on which the running callback has acted. `run` settles them afterwards. */
  readonly touched: Set<{ settle(): void }>
  /** What takes back the effects of the running callback, if it traps. */
  readonly undoSteps: (() => void)[]
  /** @param owner the context for which the callback runs. Its request fails if it traps. */
  run(instance: ProxyWasmInstance, owner: HostContext, work: () => void): void
}
