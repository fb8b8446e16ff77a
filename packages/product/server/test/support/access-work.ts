/** A control plane with a queue and a scheduler whose access rules a test changes directly. */
import type { TestContext } from 'node:test'
import type { RuleFile } from '@settee/access/internal'
import { TestAccess } from '@settee/test-support/test-access'
import { createApp, defineModule, http, type AppContext, type Module } from '@settee/boot'
import { queueSettings } from '@settee/mq'
import { mq } from '@settee/mq/internal/module'
import { log } from '@settee/observe/log'
import { saga } from '@settee/saga/internal/module'
import { jobSettings } from '@settee/scheduler'
import { scheduler } from '@settee/scheduler/internal/module'
import { state } from '@settee/state/internal/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { tx } from '@settee/tx/internal/module'

export const denied = { code: 'SETTEE_ACCESS_DENIED', retryable: false }

export async function startSite(t: TestContext, rules: RuleFile) {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const access = new TestAccess(rules)
  const planeApp = createApp({ name: 'settee' }).use([
    log,
    access.module,
    tx,
    scheduler,
    saga,
    mq,
    state,
    http({ port: 0, acceptsApplications: true }),
  ])

  const plane = await startControlPlane(stack, planeApp, {
    argv: ['--tx.stuck-after=1ms', '--mq.min-free=0'],
  })
  const { url } = plane
  return {
    access,
    ctx: plane.context,
    incidents: () =>
      plane.context.modules
        .flatMap(({ instance }) => instance.incidents?.() ?? [])
        .map(({ message }) => message)
        .join('\n'),
    /**
     * Starts an application that has the token of `service`, whatever name it reports.
     * @param connect creates its clients.
     */
    async startService<Clients>(
      this: void,
      service: string,
      connect: (ctx: AppContext) => Clients,
      modules: readonly Module[] = [],
      name = service,
    ) {
      const { token, id } = access.createToken(service)
      let clients!: Clients
      const module = defineModule({
        name: 'clients',
        summary: 'Creates the clients of a test.',
        create(ctx) {
          clients = connect(ctx)
          return {}
        },
      })
      const app = await createApp({ name })
        .use([log, queueSettings, jobSettings, module, ...modules])
        .start({ argv: ['--url', url, '--log.level=off'], env: { SETTEE_TOKEN: token } })
      stack.defer(() => app.stop())
      return { clients, tokenId: id }
    },
  }
}
