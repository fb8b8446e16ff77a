/** The modules that serve the queue to RocketMQ's clients. List them in the order of the exports. */
import { lazyHandlers, type Module } from '@settee/boot/internal'
import { brokerOf, mq as queue } from '@settee/mq/internal/module'
import { AccountStore } from './accounts/account-store.ts'
import { accountsApi, mqApi } from './api.ts'

/**
 * The queue with RocketMQ's accounts, in place of the module of `@settee/mq`. The accounts are no
 * module of their own, because their routes, commands and incidents have the prefix `mq`.
 */
export const mq: Module = {
  ...queue,
  api: mqApi,
  cli: () => import('./cli.ts'),
  create(ctx, config) {
    const instance = queue.create(ctx, config)
    const plain = { ...instance }
    const accounts = new AccountStore(ctx)
    const { handlers } = lazyHandlers(accountsApi, 'SETTEE_MQ_NOT_FOUND', async () => ({
      ...(await import('./accounts/handlers.ts')).createAccountHandlers(
        ctx,
        accounts,
        brokerOf(ctx),
      ),
      timeline: () => [],
    }))
    // A copy would lose the getters of the instance.
    return Object.assign(instance, {
      accounts,
      handlers: { ...plain.handlers, ...handlers },
      cannotLeadReason: () => accounts.incidents()[0]?.message,
      incidents: () => [...plain.incidents!(), ...accounts.incidents()],
      recordOf: ({ accounts: _secrets, ...request }: Readonly<Record<string, unknown>>) =>
        plain.recordOf!(request),
    })
  },
}

export { rocketmq } from './grpc/module.ts'
export { remoting } from './remoting/module.ts'
