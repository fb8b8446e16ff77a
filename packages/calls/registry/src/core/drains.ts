/**
 * Drained instances. An operator drains an instance to take it out of all provider lists while it
 * keeps running. A drain names an application and an address, not a connection, so it also applies
 * after the instance has reconnected or restarted.
 */

export interface ProviderName {
  readonly application: string
  /** `host:port`. A scheme or path is ignored, so the name covers all URLs of the instance. */
  readonly address: string
}

/** What clients send, and earlier releases listed, in place of an application that is not named. */
export const unknownApplication = 'unknown'

/**
 * Returns the names by which a drain or weight finds a publication. A Nacos instance that names no
 * application is listed under the name of its service, but earlier releases stored its drains and
 * weights under `unknown`.
 */
export function applicationsOf(register: {
  readonly appName: string
  readonly dataId: string
  readonly protocol?: string | undefined
}): readonly string[] {
  const { appName, dataId, protocol } = register
  return protocol !== undefined && appName === dataId ? [appName, unknownApplication] : [appName]
}

export function providerKeyOf({ application, address }: ProviderName): string {
  return JSON.stringify([application, instanceAddressOf(address)])
}

/** Returns `host:port` of a URL such as `dubbo://127.0.0.1:20880/shop.Stock?weight=100`. */
export function instanceAddressOf(url: string): string {
  return /^(?:[a-z][\w+.-]*:\/\/)?([^/?]+:\d+)(?=[/?]|$)/i.exec(url)?.[1] ?? addressOf(url)
}

/** Returns the address of a publication such as `127.0.0.1:12200?weight=100`. */
export function addressOf(data: string): string {
  return data.split('?', 1)[0]!
}
