/** Refuses the statements whose values an old release of `mariadb` would store incorrectly. */
import { driverError } from '../errors.ts'
import { memoize } from '../memoize.ts'
import { isDriverOlder } from '../versions.ts'
import type { MariadbConnection } from './mariadb-driver.ts'
import { ServerStatus } from './session.ts'

type Query = MariadbConnection['query']

const lowestVersion = '3.5.4'
const releaseOf = memoize((_class: object, connection: object) => ({
  isOld: isDriverOlder(connection, 'mariadb', lowestVersion),
}))

/** Wraps `query`, which writes the values into the text with backslashes, whatever the SQL mode. */
export function refuseBadEscaping(connection: MariadbConnection, query: Query): Query {
  if (!releaseOf(connection.constructor, connection).isOld) return query
  return (parameters, resolve, reject) => {
    const { values } = parameters
    const hasValues = Array.isArray(values) ? values.length > 0 : values !== undefined
    if (!hasValues || ((connection.info.status ?? 0) & ServerStatus.NO_BACKSLASH_ESCAPES) === 0)
      return query.call(connection, parameters, resolve, reject)
    return reject(
      driverError(
        'SETTEE_DRIVER_UNSUPPORTED',
        `in the SQL mode NO_BACKSLASH_ESCAPES, "mariadb" before ${lowestVersion} can store wrong values; run npm install mariadb@3`,
        { details: { driver: 'mariadb', lowest: lowestVersion } },
      ),
    )
  }
}
