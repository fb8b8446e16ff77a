/** An application with state, locks and sequences, in the control plane and in PostgreSQL. */
import { join } from 'node:path'
import * as settee from 'settee'
import { anyPorts, startControlPlane, type ControlPlane } from '../processes.ts'

export interface Stores {
  readonly values: ReturnType<typeof settee.byteStore>
  readonly locks: ReturnType<typeof settee.locks>
  readonly sequences: ReturnType<typeof settee.sequences>
}

/** What one store has answered. */
export interface StoreRecord {
  readonly values: Awaited<ReturnType<typeof readValues>>
  readonly lockToken: string
  readonly lastNumber: string
}

export interface StateRecord {
  readonly controlPlane: StoreRecord
  readonly postgres: StoreRecord
  /** The body of each response, by its path below `/api/v1`. */
  readonly responses: Readonly<Record<string, unknown>>
}

export function startServer(folder: string, ...flags: string[]): Promise<ControlPlane> {
  return startControlPlane([
    'server',
    `--data=${join(folder, 'data')}`,
    '--mq.min-free=64MiB',
    ...anyPorts,
    ...flags,
  ])
}

export async function openStores(
  stack: AsyncDisposableStack,
  url: string,
  databaseUrl: string,
): Promise<Record<'controlPlane' | 'postgres', Stores>> {
  const argv = [`--url=${url}`, '--log.level=off']
  const { context } = stack.adopt(await settee.createApp({ name: 'shop' }).start({ argv }), (app) =>
    app.stop(),
  )
  const open = (options: { url?: string; timeoutMs: number }): Stores => ({
    values: settee.byteStore(context, options),
    locks: settee.locks(context, options),
    sequences: settee.sequences(context, options),
  })
  const timeoutMs = 60_000
  return { controlPlane: open({ timeoutMs }), postgres: open({ url: databaseUrl, timeoutMs }) }
}

export async function readValues({ values }: Stores) {
  const keys = ['cart', 'bytes', 'expiring', 'expired', 'deleted']
  return (await values.getMany(keys)).map((entry, i) => ({
    key: keys[i]!,
    value: entry === undefined ? null : Buffer.from(entry.value).toString('hex'),
    etag: entry?.etag ?? null,
    expiresAtMs: entry?.expiresAtMs ?? null,
  }))
}
