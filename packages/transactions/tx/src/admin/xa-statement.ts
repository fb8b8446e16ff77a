/**
 * The statement with which an operator ends a prepared XA branch in its database. The id is encoded,
 * so it cannot be recognised in the database's own list. `@settee/xa` describes its format.
 */
import type { StuckBranch } from '../api.ts'

const formatId = 9752

/** Returns an empty text for an unknown kind of database. */
export function formatXaStatement(branch: StuckBranch, applicationData: string): string {
  const { xid, branchId, direction, resourceId } = branch
  const verb = direction.toUpperCase()
  const encode = (encoding: BufferEncoding): string[] =>
    [xid, `-${branchId}`].map((part) => Buffer.from(part).toString(encoding))
  if (resourceId.startsWith('jdbc:postgresql:'))
    return `${verb} PREPARED '${[formatId, ...encode('base64')].join('_')}';`
  if (!/^jdbc:(mysql|mariadb):/.test(resourceId)) return ''
  const alias = /"alias":"(settee-[\da-f]{32})"/.exec(applicationData)?.[1]
  if (alias !== undefined) return `XA ${verb} '${alias}';`
  return `XA ${verb} ${[...encode('hex'), formatId.toString(16)].map((hex) => `0x${hex}`).join(',')};`
}
