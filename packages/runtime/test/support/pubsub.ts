/** Reads the queue's admin API in a test. */
import type { GroupView } from '@settee/mq/api'

export async function readGroup(url: string, topic: string, group: string) {
  const groups = (await (await fetch(new URL('/api/v1/mq/lag', url))).json()) as GroupView[]
  return groups.find((one) => one.topic === topic && one.group === group)
}
