/**
 * The one place where a process converts modules. The entry point installs the adapter in
 * `compat/`, so that all other code sees only today's module contract.
 */
import type {
  AddedContextMembers,
  AppContext,
  Module,
  ModuleInstance,
  RunningModule,
} from './module.ts'

export type BareContext = Omit<AppContext, keyof AddedContextMembers>

export interface ModuleAdapter {
  /** Called once for each context, before a module receives it. */
  completeContext(ctx: BareContext): AppContext
  /** Called once for each instance, including those of shared values. */
  createRunningModule(module: Module, instance: ModuleInstance): RunningModule
}

export let moduleAdapter: ModuleAdapter = {
  completeContext: (ctx) => ctx as AppContext,
  createRunningModule: (module, instance) => ({ module, instance }) as RunningModule,
}

export function setModuleAdapter(adapter: ModuleAdapter): void {
  moduleAdapter = adapter
}
