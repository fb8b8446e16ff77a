/** `createApp` of boot, with what every application should have without a word. */
import { createApp as createBareApp, type App, type AppOptions } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { guard } from '@settee/guard/module'
import { queueSettings } from '@settee/mq'
import { log } from '@settee/observe/log'
import { observe } from '@settee/observe/module'
import { jobSettings } from '@settee/scheduler'

/**
 * Describes an application made of parts.
 *
 * ```ts
 * export const account = createApp({ name: 'account' }).use(serve(accountContract, { debit: … }))
 * if (import.meta.main) await account.run()
 * ```
 *
 * Nothing runs before `run` or `start`. It finds the control plane at SETTEE_URL (default
 * http://127.0.0.1:7091) and sends its traces there, unless `--observe.traces=false`. Its log goes to
 * stderr, as `--log.level` says. It keeps state only with `--data DIR`, and stops within 25,000 ms.
 */
export function createApp(options: AppOptions): App {
  return createBareApp(options)
    .use(log)
    .use(observe)
    .use(guard)
    .use(queueSettings)
    .use(jobSettings)
    .use(dynamicSettings)
}
