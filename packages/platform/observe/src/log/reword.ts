import type { AppContext } from '@settee/boot/internal'
import { Logs } from './logs.ts'

/** Passes each further message of the process's log through `reword`. */
export function rewordLog(ctx: AppContext, reword: (message: string) => string): void {
  for (const { instance } of ctx.modules) {
    if (instance.log instanceof Logs) instance.log.reword = reword
  }
}
