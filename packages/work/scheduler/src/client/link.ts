/** The job settings of an application, and its single connection to the scheduler. */
import { clientIdOf } from '@settee/bolt/internal'
import { defineModule, type AppContext, type Module } from '@settee/boot/internal'
import { type Config, type ConfigSchema } from '@settee/kit/internal'
import type { DurableQueryApi } from '../protocol/durable.ts'
import { type Link } from '../protocol/worker-api.ts'
import { executorSettings } from './xxl-settings.ts'
import { FrameLink } from './frame-link.ts'

export const settings = {
  concurrency: {
    type: 'integer',
    default: 256,
    summary: 'Maximum number of concurrent runs in this process, over all jobs.',
  },
  timeout: {
    type: 'durationMs',
    default: 10_000,
    summary: 'Time limit of an enqueue, including its retries.',
  },
  'drain-limit': {
    type: 'durationMs',
    default: 10_000,
    summary:
      'How long a stopping application waits for running jobs before it aborts their signals.',
  },
  ...executorSettings,
} as const satisfies ConfigSchema

/**
 * The `--job.…` settings of an application. `createApp` of the `settee` package adds them itself.
 */
export const jobSettings: Module = defineModule({
  name: 'job',
  summary: 'Runs and enqueues jobs.',
  settings,
  create(ctx) {
    connectionHolderOf(ctx)
    return {}
  },
})

const linkKey = Symbol('scheduler')

interface ConnectionHolder {
  link?: FrameLink
  isStopped: boolean
  beforeClose?: () => void
}

/**
 * Holds the connection to the scheduler. The holder is created early, together with the settings,
 * so that it stops after every module that may still enqueue.
 */
function connectionHolderOf(ctx: AppContext): ConnectionHolder {
  return ctx.share(linkKey, () => {
    const value: ConnectionHolder = { isStopped: false }
    const stop = async (): Promise<void> => {
      value.isStopped = true
      value.beforeClose?.()
      await value.link?.close()
    }
    return { value, instance: { stop } }
  })
}

/** Lets the source of permits send its last request. */
export function beforeLinkCloses(ctx: AppContext, beforeClose: () => void): void {
  const holder = Object.assign(connectionHolderOf(ctx), { beforeClose })
  if (holder.isStopped) beforeClose()
}

export function configOf(ctx: AppContext): Config<typeof settings> {
  return ctx.settings.of(jobSettings) as unknown as Config<typeof settings>
}

/** Creates a connection with a client id of its own. The caller closes it. */
export function createLink(ctx: AppContext): FrameLink {
  const { identity, clock, random, token, controlPlane } = ctx
  return new FrameLink({
    address: controlPlane.addressOf('job'),
    client: clientIdOf(identity.name),
    timeoutMs: configOf(ctx).timeout,
    log: ctx.log.component('job'),
    token,
    clock,
    random,
  })
}

export function linkOf(
  ctx: AppContext,
): Link & DurableQueryApi & Pick<FrameLink, 'caller' | 'submit'> {
  const holder = connectionHolderOf(ctx)
  const link = (holder.link ??= createLink(ctx))
  // Nothing else would close a connection that is first requested after the stop.
  if (holder.isStopped) void link.close()
  return link
}
