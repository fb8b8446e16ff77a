/**
 * The floor of a purchase: bare Node processes with the shop's durable steps, calls, statements and
 * HTTP requests. They have no codec, state, locks, logs or traces, and every courier arrives.
 */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProcess, type NodeProcess } from '@settee/bench'
import { startPostgres } from '@settee/databases/postgres'
import { eventually } from '@settee/interop/report'
import pg from 'pg'
import { postgresUndoLogDdl } from 'settee/at/postgres'
import { connectLink, listen, post, services } from './floor-link.ts'
import { rowCount } from '../../loads/support/purchases.ts'
import { ownParticipant, participantOf, participantOfPostgres } from './system.ts'
import type { System } from './system.ts'

type Ready = Record<'pid' | 'port' | 'webhookPort', number>

/** The same as in the shop. */
const courierDelayMs = 200
const schema = `${postgresUndoLogDdl()}
  CREATE TABLE entries (id VARCHAR(64) PRIMARY KEY, owner VARCHAR(64), amount INTEGER);
  CREATE TABLE scans (purchase INTEGER, kind VARCHAR(16));
  CREATE TABLE balances (id VARCHAR(64) PRIMARY KEY, amount INTEGER);
  INSERT INTO balances SELECT name || '-' || i, 1e6
    FROM unnest(ARRAY['stock', 'account']) AS name, generate_series(0, ${rowCount - 1}) AS i`

export async function startFloor(stack: AsyncDisposableStack): Promise<System> {
  const folder = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-floor-'))).path
  const postgres = stack.adopt(await startPostgres({ args: ['--fsync=on'] }), (one) => one.stop())
  const database = stack.adopt(new pg.Client(postgres.url), (one) => one.end())
  await database.connect()
  await database.query(schema)
  const query = async (text: string) => (await database.query<Record<string, unknown>>(text)).rows

  const server = await startChild(stack, 'floor-server-process.ts', [join(folder, 'log')])
  const external = await startExternalServices(stack, server.webhookPort)
  const ports: Record<string, number> = { server: server.port, external }
  const countFlushes = (): Promise<number> => server.ask('flushCount')
  const participants = [participantOfPostgres(postgres.pid, query), ownParticipant]
  // The order service starts last, because it needs the ports of the others.
  for (const name of services.toReversed()) {
    const args = [name, postgres.url, JSON.stringify(ports)]
    const { pid, port } = await startChild(stack, 'floor-service-process.ts', args)
    ports[name] = port
    participants.unshift(participantOf(`${name} service`, pid))
  }
  participants.unshift({ ...participantOf('control plane', server.pid), countFlushes })
  const order = connectLink(ports['order']!)
  return {
    participants,
    buy: (purchase) => order('purchase', purchase),
    async settle(purchaseCount) {
      const isDone = async () => (await server.ask('deliveredCount')) === purchaseCount
      await eventually('the floor has delivered all purchases', isDone, 120_000)
      const rows = await query('SELECT sum(1000000 - amount)::int AS deducted FROM balances')
      assert.deepEqual(rows, [{ deducted: 2 * purchaseCount }])
    },
  }
}

async function startChild(
  stack: AsyncDisposableStack,
  file: string,
  args: readonly string[],
): Promise<NodeProcess & Ready> {
  const child = await startProcess(new URL(file, import.meta.url), args)
  stack.defer(() => child.stop())
  return { ...child, ...(child.ready as Ready) }
}

/** Starts the bank and the couriers, and resolves with their port. */
function startExternalServices(stack: AsyncDisposableStack, webhookPort: number): Promise<number> {
  const server = createServer(({ url }, response) => {
    const [, verb, purchase] = url!.split('/')
    if (verb === 'book') setTimeout(() => void post(webhookPort, purchase!), courierDelayMs)
    response.writeHead(204).end()
  })
  return listen(stack.use(server))
}
