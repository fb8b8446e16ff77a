/** What an account may do, as a broker of RocketMQ 4.9 decides it. */
import type { QueueAction } from '@settee/mq/internal/broker'
import type { AccountView } from '../api.ts'

const traceTopic = 'RMQ_SYS_TRACE_TOPIC'

export type Rights = (action: QueueAction, name: string) => boolean

export function createRights(account: AccountView): Rights {
  if (isUnrestricted(account)) return () => true
  const topics = new Map(account.topics.map((one) => [one.name, one.permission]))
  const groups = new Map(account.groups.map((one) => [one.name, one.permission]))
  return (action, name) => {
    if (action === 'consumeGroup') return (groups.get(name) ?? account.defaultGroup).endsWith('SUB')
    const permission = topics.get(name) ?? account.defaultTopic
    if (action === 'consume') return permission.endsWith('SUB')
    return permission.startsWith('PUB') || name === traceTopic
  }
}

export function isUnrestricted({ isAdmin, topics, groups }: AccountView): boolean {
  return isAdmin && topics.length + groups.length === 0
}

/** Such as `topics: orders=PUB, others DENY; groups: all SUB`. */
export function describeRights(account: AccountView): string {
  const describe = (list: AccountView['topics'], others: string): string =>
    [
      ...list.map(({ name, permission }) => `${name}=${permission}`),
      `${list.length === 0 ? 'all' : 'others'} ${others}`,
    ].join(', ')
  const resources = isUnrestricted(account)
    ? 'all topics and groups'
    : `topics: ${describe(account.topics, account.defaultTopic)}; groups: ${describe(account.groups, account.defaultGroup)}`
  const address = account.address && `; no checks from ${account.address}`
  return `${account.isAdmin ? 'operator; ' : ''}${resources}${address}`
}
