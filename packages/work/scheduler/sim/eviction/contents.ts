/** Every payload, entry and signal follows from its place, so any history can be checked. */
import { hash53 } from '@settee/kit/internal'

export const jobs = {
  workflow: 'workflow:w@1',
  saga: 'saga:s@1',
  mail: 'mail',
  order: 'order',
} as const

function pad(text: string): string {
  return text.padEnd([0, 30, 90, 400][hash53(text) % 4]!, 'é')
}

export function payloadOf(key: string): string {
  return pad(`payload of ${key}`)
}

export function entryOf(key: string, generation: number, index: number): string {
  return pad(`${key} ${generation} ${index}`)
}

export function signalOf(key: string, signalId: string): string {
  return pad(`${signalId} for ${key}`)
}

/** Returns the id of a signal of {@link signalOf}. */
export function idOfSignal(text: string): string {
  return text.split(' ', 1)[0]!
}

export function jobOf(key: string): string {
  return key.startsWith('w') ? jobs.workflow : key.startsWith('s') ? jobs.saga : jobs.mail
}
