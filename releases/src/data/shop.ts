/**
 * The application of the data fixtures. It runs on a release to leave unfinished work, and on
 * today's code to finish that work.
 */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { at } from '@settee/at/sqlite'
import * as settee from 'settee'

/** These credentials are made up for the fixtures and protect nothing. */
export const credentials = {
  serviceToken: 'fixture-token-0123456789abcdef-0123',
  adminPassword: 'fixture-admin-password',
  executorToken: 'fixture-executor-token',
  /** Encrypts the secrets of a cluster; a single server keeps a key of its own in its folder. */
  configKey: 'f1'.repeat(32),
  bankKey: 'fixture-bank-key',
} as const

export interface Order {
  readonly id: string
}

export const paid = settee.topic<Order>('paid')
export const invoice = settee.job<Order>('invoice')
export const approved = settee.sagaEvent<{ by: string }>('approved')
export const payout = settee
  .defineSaga<{ cents: number }>('payout')
  .step('debit', { run: ({ input }) => ({ took: input.cents }), compensate: () => {} })
  .waitFor('approval', approved)
  .step('wire', { kind: 'pivot', run: ({ debit, approval }) => `${debit.took} by ${approval.by}` })

const shopSettings = settee.defineSettings('shop', {
  limit: { type: 'integer', default: 5, summary: 'Most pieces for one buyer.' },
  key: { type: 'secret', default: '', summary: 'Key for the bank.' },
})

export type Shop = Awaited<ReturnType<typeof startShop>>

/**
 * @param folder holds the database and the copy of the settings.
 * @param isFaulty makes the handlers fail for `order-dead`, makes each TCC confirm and cancel
 *   fail, and leaves the group `shipping` without a consumer.
 */
export async function startShop(url: string, folder: string, isFaulty: boolean) {
  const file = new DatabaseSync(join(folder, 'shop.sqlite'))
  /** One line for each handler call that succeeded, such as `ship order-1`. */
  const calls: string[] = []
  const handle = (what: string, { id }: Order, canFail = id === 'order-dead'): void => {
    if (isFaulty && canFail) throw new Error(`cannot ${what} ${id}`)
    calls.push(`${what} ${id}`)
  }
  const connect = (context: settee.AppContext) => {
    const tx = settee.transactions(context)
    const database = at(tx, file, { resourceId: 'sqlite:account' })
    const reserve = settee.tcc(tx, {
      name: 'seat',
      try: (_order: Order) => {},
      confirm: (order) => handle('confirm', order, true),
      cancel: (order) => handle('cancel', order, true),
    })
    return { tx, database, reserve, once: settee.barrier(database) }
  }
  let connected!: ReturnType<typeof connect>
  const resources = settee.defineModule({
    name: 'resources',
    summary: 'Opens the database.',
    create(context) {
      connected = connect(context)
      return {}
    },
  })
  const mail = async (order: Order, message: settee.Message): Promise<void> => {
    const isNew = await connected.once(message, () => handle('mail', order))
    if (!isNew) calls.push(`skip mail ${order.id}`)
  }
  const app = settee
    .createApp({ name: 'shop' })
    .use(shopSettings)
    .use(resources)
    .use(settee.orchestrate(payout))
    .use(settee.schedule(invoice, { maxAttempts: 1 }, ({ payload }) => handle('invoice', payload)))
    .use(settee.consume(paid, mail, { group: 'mail', maxAttempts: 1 }))
  if (!isFaulty)
    app.use(settee.consume(paid, (order) => handle('ship', order), { group: 'shipping' }))
  const running = await app.start({ argv: argumentsOf(url, folder) })
  const context = running.context
  const stop = async (): Promise<void> => {
    await running.stop()
    await connected.database.end()
  }
  return {
    ...connected,
    file,
    calls,
    context,
    settings: settee.settingsOf(context, shopSettings),
    stop,
  }
}

/**
 * The limit that the shop reads from its cached settings while `url` does not answer. A flag gives
 * the secret, because the cache lacks it and an application does not start without it.
 */
export async function readCopiedLimit(url: string, folder: string): Promise<number> {
  const app = settee.createApp({ name: 'shop' }).use(shopSettings)
  const flags = ['--config.wait=100ms', `--shop.key=${credentials.bankKey}`]
  const running = await app.start({ argv: [...argumentsOf(url, folder), ...flags] })
  const { limit } = settee.settingsOf(running.context, shopSettings)
  await running.stop()
  return limit
}

function argumentsOf(url: string, folder: string): string[] {
  const copy = `--config.copy-dir=${join(folder, 'settings')}`
  return [`--url=${url}`, `--token=${credentials.serviceToken}`, copy, '--log.level=off']
}
