/** Refuses the instance of a module if part of it would have no effect. */
import { bootError } from './errors.ts'
import type { Module, ModuleInstance } from './module.ts'

/** Nothing calls the hooks on the left, so a module that reports a failure there would count as healthy. */
const renamedHooks = { trouble: 'notReadyReason', handicap: 'cannotLeadReason', needs: 'incidents' }

export function checkInstance({ name, api }: Module, instance: ModuleInstance): void {
  const refuse = (problem: string): never => {
    throw bootError('SETTEE_BOOT_BAD_MODULE', `the module "${name}" ${problem}`)
  }
  for (const method of Object.keys(api?.methods ?? {})) {
    if (!hasFunction(instance.handlers, method)) refuse(`has no handler for ${method}`)
  }
  for (const [former, current] of Object.entries(renamedHooks)) {
    if (hasFunction(instance, former)) refuse(`has the hook ${former}; rename it to ${current}`)
  }
}

function hasFunction(object: object | undefined, key: string): boolean {
  return typeof (object as Readonly<Record<string, unknown>> | undefined)?.[key] === 'function'
}
