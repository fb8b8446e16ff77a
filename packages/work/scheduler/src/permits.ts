/**
 * Permits of limits for handlers that the scheduler does not run. A package imports this entry point
 * dynamically, and only if an application uses a limit.
 */
import type { AppContext } from '@settee/boot/internal'
import { beforeLinkCloses, linkOf } from './client/link.ts'
import { PermitClient, type PermitSource } from './client/permit-source.ts'

export type { Permit, PermitSource } from './client/permit-source.ts'
export { checkLimit, checkLimitKey, type Limit } from './protocol/limit.ts'

const sourceKey = Symbol('permits')

/** Call it when a module is created or starts, so that the connection outlasts that module's stop. */
export function permitSourceOf(ctx: AppContext): PermitSource {
  return ctx.share(sourceKey, () => {
    const { caller } = linkOf(ctx)
    const value = new PermitClient({ caller, clock: ctx.clock, log: ctx.log.component('job') })
    beforeLinkCloses(ctx, () => value.close())
    return { value, instance: {} }
  })
}
