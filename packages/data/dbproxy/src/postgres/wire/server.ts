/** The wire frontend for PostgreSQL clients. */
import { defaultResourceId, type PgPool } from '@settee/drivers/internal/postgres'
import { numberOptions } from '@settee/kit/internal'
import { badOption } from '../../errors.ts'
import {
  checkAccess,
  cursorLimits,
  openPort,
  type AcceptedConnection,
  type ProxyOptions,
  type ProxyPort,
} from '../../server/listener.ts'
import { ClientConnection } from './client-connection.ts'
import { checkDumpIsComplete } from './dump-check.ts'
import { sqlError } from './failures.ts'
import { logIn, type LoginOptions } from './login.ts'
import { ClientSocket } from './client-socket.ts'
import { createVerifiers } from './scram.ts'

/**
 * Listens for PostgreSQL clients. The engine's pools must be pools of `pg`. Each client gets
 * dedicated connections, which use the settings of those pools and of the client's startup message.
 * A client must name the database of the first shard, or the rule set.
 *
 * @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_WIRE_LISTEN_FAILED.
 */
export async function listenPostgres(options: ProxyOptions): Promise<ProxyPort> {
  const name = 'the proxy for PostgreSQL'
  checkAccess(name, options)
  const { maxCursorBytes } = numberOptions('', options, cursorLimits, badOption)
  const verifierOf = await createVerifiers(options.users)
  const loginOptions: LoginOptions = { hasTls: options.tls !== undefined, verifierOf }
  const byKey = new Map<string, ClientConnection>()

  async function serve(
    accepted: AcceptedConnection,
    client: ClientSocket,
    handler: { drain(): void },
  ): Promise<void> {
    const request = await logIn(client, accepted, loginOptions)
    if (request.kind === 'cancel') {
      // Clients wait for this connection to close before they send their next statement.
      await byKey.get(request.key)?.cancel()
      return client.end()
    }
    checkDatabase(options.engine, request.database)
    await checkDumpIsComplete(options.engine, request.settings)
    const sizes = { maxMessageBytes: accepted.maxMessageBytes, maxCursorBytes }
    const connection = new ClientConnection(client, options, request.settings, sizes)
    handler.drain = () => connection.drain()
    const key = await connection.greet()
    if (client.isClosed) return
    byKey.set(key, connection)
    accepted.socket.once('close', () => byKey.delete(key))
  }

  return openPort(name, options, (accepted) => {
    const client = new ClientSocket(accepted, options.clock)
    const handler = { drain: () => client.end() }
    serve(accepted, client, handler).catch((error: unknown) => client.end(error))
    return handler
  })
}

function checkDatabase({ rules, shards }: ProxyOptions['engine'], name: string): void {
  const { options } = shards[0]!.primary.pool as PgPool
  const shardName = defaultResourceId(options).replace(/^.*?\/\/[^/]*\//, '')
  if (name === rules.name || name === shardName || encodeURI(name) === shardName) return
  const message = `database "${name}" does not exist; the shards are served as "${rules.name}"`
  throw sqlError('3D000', message)
}
