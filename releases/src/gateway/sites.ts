/**
 * The two sites of a gateway fixture. `shop` exports a topic and calls a TCC action of `bank`. An
 * archive holds:
 *
 *     shop/, bank/   the folders of the two control planes, which were killed
 *     audit/         the audit log of the bank's gateway
 *     bank.sqlite    the provider's barrier, its pending actions and its steps
 *     record.json    the responses that the release gave just before the kill
 */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { gatewayTcc, pendingActionDdl } from '@settee/gateway'
import { startLinkedSites } from '@settee/test-support/gateway'
import * as settee from 'settee'
import {
  anyPorts,
  createApi,
  runSettee,
  startControlPlane,
  type Api,
  type ControlPlane,
} from '../processes.ts'

export interface GatewayRecord {
  /** The xid of each transaction, by the state in which it must end. */
  readonly xids: { readonly committed: string; readonly rolledBack: string }
  /** For each site, the body of each response by its path below `/api/v1`. */
  readonly responses: Record<'shop' | 'bank', Readonly<Record<string, unknown>>>
  readonly audit: readonly unknown[]
}

export interface Site extends ControlPlane {
  readonly api: Api
}

export type Sites = Readonly<Record<'shop' | 'bank', Site>>

interface Charge {
  readonly order: string
  readonly cents: bigint
}

export const orders = settee.topic<string>('orders')
export const accountContract = settee.defineContract('bank.Account', {
  charge: settee.method<Charge, void>({ timeoutMs: 60_000 }),
  confirmCharge: settee.method<string, void>(),
  cancelCharge: settee.method<string, void>(),
})

export async function startSites(stack: AsyncDisposableStack, folder: string): Promise<Sites> {
  const start = async (name: string): Promise<Site> => {
    const args = ['server', `--data=${join(folder, name)}`, '--mq.min-free=64MiB', ...anyPorts]
    const server = stack.use(await startControlPlane(args))
    return { ...server, api: createApi(server.url) }
  }
  return { shop: await start('shop'), bank: await start('bank') }
}

export function startGateways(
  stack: AsyncDisposableStack,
  folder: string,
  sites: Sites,
): ReturnType<typeof startLinkedSites> {
  const tcc = [{ try: 'charge', confirm: 'confirmCharge', cancel: 'cancelCharge' }]
  const shop = {
    exports: { topics: { orders: 'bank' } },
    imports: { bank: { services: ['bank.Account'] } },
  }
  const bank = {
    exports: { services: { 'bank.Account': { to: 'shop', tcc } } },
    imports: { shop: { topics: [{ name: 'orders', as: 'shop-orders' }] } },
    audit: { dir: join(folder, 'audit') },
  }
  return startLinkedSites(stack, {
    shop: { url: sites.shop.url, file: shop },
    bank: { url: sites.bank.url, file: bank },
  })
}

export async function startApplication(
  stack: AsyncDisposableStack,
  app: ReturnType<typeof settee.createApp>,
  { url }: Site,
): Promise<settee.AppContext> {
  const argv = [`--url=${url}`, '--log.level=off', '--rpc.connect-wait=60s']
  return stack.adopt(await app.start({ argv }), (running) => running.stop()).context
}

/** @param isFaulty makes each confirm and cancel fail. */
export async function startProvider(
  stack: AsyncDisposableStack,
  folder: string,
  bank: Site,
  isFaulty: boolean,
): Promise<DatabaseSync> {
  const file = stack.use(new DatabaseSync(join(folder, 'bank.sqlite')))
  file.exec(`${pendingActionDdl('sqlite')}; CREATE TABLE IF NOT EXISTS steps (step TEXT)`)
  const note =
    (phase: string) =>
    ({ order, cents }: Charge) => {
      if (isFaulty && phase !== 'try') throw new Error(`cannot ${phase} ${order}`)
      file.prepare('INSERT INTO steps VALUES (?)').run(`${phase} ${order} ${cents}`)
    }
  const handlers = settee.fromContext((ctx) => {
    const action = gatewayTcc(ctx, file, {
      try: note('try'),
      confirm: note('confirm'),
      cancel: note('cancel'),
    })
    return { charge: action.try, confirmCharge: action.confirm, cancelCharge: action.cancel }
  })
  await startApplication(
    stack,
    settee.createApp({ name: 'account' }).use(settee.serve(accountContract, handlers)),
    bank,
  )
  return file
}

export async function readAudit(folder: string): Promise<unknown[]> {
  const output = await runSettee(['gateway', 'audit', join(folder, 'audit'), '--json'])
  return output
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line))
}
