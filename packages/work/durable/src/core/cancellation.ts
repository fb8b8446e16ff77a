/** The signal that cancels a saga or workflow. Its field `order` comes first. @format */
import type { StoredSignal } from '@settee/scheduler/internal/durable'

const head = '{"order":"cancel"'

/** @param by the operator or application that cancels. */
export function buildCancellation(reason: string, by?: string): Readonly<Record<string, string>> {
  return { order: 'cancel', value: reason, ...(by !== undefined && { by }) }
}

/** Reads only the head, because the other signals of a history can have megabytes. */
export function isCancellation({ text }: StoredSignal): boolean {
  return text.startsWith(head)
}
