/** Finds the mistakes with which the members of a group divide its queues wrongly. */
import { isValid } from '@settee/mq/internal/protocol'
import type { ClientTable } from './client-table.ts'
import type { Client } from './client.ts'
import { sharedTopicsOf } from './members.ts'

/** Returns a warning for the log. Call it when `client` asks for the members, and so is alive. */
export function describeConflict(
  client: Client,
  group: string,
  clients: ClientTable,
): string | undefined {
  const members = [...clients.consumersOf(group)]
  // An earlier connection may be broken, and one client may be connected to several nodes.
  const twin = members
    .slice(members.indexOf(client) + 1)
    .find(({ id, origin }) => id === client.id && origin.entry === client.origin.entry)
  if (twin !== undefined) {
    return (
      `two consumers of group "${group}", at ${client.address} and ${twin.address}, have the id ` +
      `${client.id}, so both receive the same messages; give each its own instanceName`
    )
  }
  const own = sharedTopicsOf(client, group).filter((topic) => isValid('topic', topic))
  for (const other of members) {
    const topics = new Set(sharedTopicsOf(other, group))
    const missing = own.find((topic) => !topics.has(topic))
    if (missing === undefined || !own.some((topic) => topics.has(topic))) continue
    return (
      `${other.name} does not subscribe to "${missing}" as other consumers of group "${group}" ` +
      'do, so its share of that topic waits until they all have the same topics'
    )
  }
  return undefined
}
