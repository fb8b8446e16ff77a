/** Names the mistake of passing an application, or anything else, in place of its context. */
import { bootError } from './errors.ts'
import type { AppContext } from './module.ts'

/** @param functionName such as `workflows()`. */
export function checkContext(functionName: string, ctx: AppContext): void {
  if (typeof ctx?.share === 'function') return
  throw bootError(
    'SETTEE_BOOT_BAD_OPTION',
    `${functionName} needs the context of an application as its first argument; pass the ctx of fromContext((ctx) => …), or the property "context" of the result of await app.start()`,
  )
}
