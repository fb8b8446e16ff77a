/**
 * Drained instances. An operator drains an instance to take it out of all provider lists while it
 * keeps running. A drain names an application and an address, not a connection, so it also applies
 * after the instance has reconnected or restarted.
 */
import type { PublisherRegister } from '../protocol/messages.ts'

export interface ProviderName {
  readonly application: string
  /** `host:port`, as the provider has published it. */
  readonly address: string
}

export function providerKeyOf({ application, address }: ProviderName): string {
  return JSON.stringify([application, address])
}

/** Returns the address of a publication such as `127.0.0.1:12200?weight=100`. */
export function addressOf(data: string): string {
  return data.split('?', 1)[0]!
}

/** @param drainedKeys the result of {@link providerKeyOf} for each drained instance. */
export function isDrainedBy(
  drainedKeys: ReadonlySet<string>,
  { appName: application, dataList }: PublisherRegister,
): boolean {
  return (
    drainedKeys.size > 0 &&
    dataList.some(({ data }) =>
      drainedKeys.has(providerKeyOf({ application, address: addressOf(data) })),
    )
  )
}
