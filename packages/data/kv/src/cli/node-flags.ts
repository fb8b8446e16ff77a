/** Reads the flags that name a node, its folder and the members. */
import { usageError } from '@settee/boot/internal/cli'
import { parseRaftUrl, type RaftNodeOptions } from '@settee/raft/internal'
import type { ServeOptions } from '../options.ts'

export type NodeFlags = Pick<ServeOptions, 'data' | 'kv.name' | 'kv.url'> & {
  readonly host?: string
}

export function readNodeFlags(verb: string, options: NodeFlags): RaftNodeOptions {
  const { data: dir, 'kv.name': name, 'kv.url': url, host = '' } = options
  if (name === '' || dir === '' || url.isEmpty)
    throw usageError(`usage: settee kv ${verb} --kv.name NAME --data DIR --kv.url raft://…`)
  const { entries, options: query } = parseRaftUrl(url.reveal())
  const members = Object.fromEntries(entries.map((one) => [one.name ?? '', one.address]))
  if ('' in members || query.size > 0)
    throw usageError(`--kv.url must have the form raft://${name}=HOST:PORT,NAME=HOST:PORT,…`)
  if (!Object.hasOwn(members, name)) {
    const names = Object.keys(members).join(', ')
    throw usageError(`--kv.url has no entry "${name}"; add it, or set --kv.name to one of ${names}`)
  }
  return { name, dir, members, ...(host !== '' && { host }) }
}
