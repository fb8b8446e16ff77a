/** Converts a value of an `execute` to the form that the engine expects. */
import { asSent, type Mysql2Connection } from '@settee/drivers/internal/mysql'

export function readValue(value: unknown, connection: Mysql2Connection): unknown {
  const sent = asSent(value, connection)
  if (typeof sent === 'boolean') return Number(sent)
  return sent
}
