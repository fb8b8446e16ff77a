/** A separate `postgres` connection for phase two, with the application's options. */
import { connect, type Socket } from 'node:net'
import { limitAnswers, type AnswerLimit } from '../../answer-limit.ts'
import { ignoreError } from '../pg-driver.ts'
import type { PgSingle } from '../spare-connection.ts'
import { asClient } from './as-pg.ts'
import type { JsOptions, JsRoot } from './driver.ts'
import { cloneSql, leaseConnection } from './lease.ts'

/** @param limit the timeout for connecting. */
export function openSeparateSql(sql: JsRoot, limit: AnswerLimit): PgSingle {
  const root = cloneSql(sql)
  const dial = root.options.socket ?? createDial()
  let socket: Socket | undefined
  let isAbandoned = false

  // postgres.js cannot close a connection immediately, so supply a socket that can be destroyed.
  root.options.socket = async (options) => {
    socket = await dial(options)
    if (!isAbandoned) return socket
    socket.destroy()
    throw new Error('the attempt to connect was abandoned')
  }
  function destroy(): void {
    isAbandoned = true
    socket?.destroy()
  }

  const client = {
    connection: { stream: { destroy } },
    async connect() {
      const lease = await limitAnswers(limit, destroy)(() => leaseConnection(root))
      Object.assign(client, asClient(root, lease))
    },
    on: ignoreError,
    once: (_event: 'end', listener: () => void) => (root.options.onclose = listener),
    // The calls are optional, because the application's `socket` option may return any stream.
    ref: () => socket?.ref?.(),
    unref: () => socket?.unref?.(),
    end: () => root.end({ timeout: 0 }),
  }
  return client as unknown as PgSingle
}

/** Connects as postgres.js does: each attempt uses the next host. */
function createDial(): NonNullable<JsOptions['socket']> {
  let attempts = 0
  return ({ path, host: hosts, port: ports }) => {
    if (path) return connect(path)
    const i = attempts++ % ports.length
    const [host, port] = [hosts[i]!, ports[i]!]
    // postgres.js reads these properties to verify the TLS certificate.
    return Object.assign(connect(port, host), { host, port })
  }
}
