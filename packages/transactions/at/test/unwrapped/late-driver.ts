/** Loads a driver after the guard, and checks that a write is refused before anything connects. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { Duplex } from 'node:stream'
import { guardWrites } from '@settee/drivers/internal/guard'
import { runWithContext } from '@settee/kit/internal'

const [name = '', how] = process.argv.slice(2)
guardWrites()
const driver =
  how === 'import'
    ? await import(name).then((one) => one.default ?? one)
    : createRequire(import.meta.url)(name)
const stream = () => new Duplex({ read() {}, write() {} })
const write = 'DELETE FROM counter'
const senders: Record<string, () => unknown> = {
  pg: () => new driver.Client({ stream }).query(write),
  mysql2: () => driver.createConnection({ stream }).promise().query(write),
  mariadb: () => driver.createPool({ stream() {} }).query(write),
  './both-apis-child.ts': () =>
    new Promise((_, reject) => driver.createPool({ stream() {} }).query(write, reject)),
  postgres: () => driver({ socket: stream }).unsafe(write),
}
await assert.rejects(
  async () => runWithContext({ xid: '127.0.0.1:1:1' }, senders[name]!),
  /unwrapped/,
)
process.exit(0)
