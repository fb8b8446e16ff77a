/** The filters of consumers, as the Java client announces and applies them. */
import type { Received } from './messages.ts'

export interface Filter {
  readonly subString: string
  readonly expressionType: 'TAG' | 'SQL92'
}

export const everything: Filter = { subString: '*', expressionType: 'TAG' }

function tagsOf({ subString, expressionType }: Filter): string[] {
  if (expressionType !== 'TAG' || subString === '*') return []
  return subString
    .split('||')
    .map((tag) => tag.trim())
    .filter(Boolean)
}

function javaHashOf(text: string): number {
  return text.split('').reduce((hash, unit) => (hash * 31 + unit.charCodeAt(0)) | 0, 0)
}

export function toSubscription(topic: string, filter: Filter, subVersion: number): object {
  const tagsSet = tagsOf(filter)
  return { topic, ...filter, tagsSet, codeSet: tagsSet.map(javaHashOf), subVersion }
}

/** RocketMQ compares only the hashes of tags, so the client compares the tags. */
export function passesClient(filter: Filter, { properties }: Received): boolean {
  const tags = tagsOf(filter)
  return tags.length === 0 || tags.includes(properties.TAGS ?? '')
}
