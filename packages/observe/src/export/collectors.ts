/** The places to which a process can send what it observes. */
import type { Agent } from 'node:http'
import type { House } from '@settee/boot'
import { Secret } from '@settee/kit'
import type { Trust } from '@settee/wire'

const { request } = process.getBuiltinModule('node:http')

/** Who takes traces, logs and metrics. */
export interface Collector {
  /** For people. */
  readonly name: string
  /** Where the next request goes after so many failures in a row; paths are below it. */
  readonly findUrl: (failures: number) => string | Promise<string>
  /** For who cannot wait; undefined until it was found once. */
  readonly knownUrl: () => string | undefined
  /** Tells when it is at another address. @returns ends it. */
  readonly onMove?: (listener: () => void) => () => void
  /** Value of the header of that name; empty sends none. */
  readonly authorization: Secret
  /** How it is checked under TLS. Default: as Node does. */
  readonly trustFor?: (url: URL) => Trust | undefined
  /** Makes the connections. Default: Node's. */
  readonly agent?: Agent | undefined
}

/** Longest wait for the answer of a collector, in ms. */
export const requestTimeoutMs = 2000

/** @param urls such as `http://127.0.0.1:4318`, comma-separated; after a failure the next is tried. */
export function collectorAt(urls: string, authorization: Secret): Collector {
  const all = urls.split(',').map((url) => url.trim().replace(/\/+$/, ''))
  let index = 0
  return {
    name: all.map((url) => new URL(url).origin).join(', '),
    findUrl(failures) {
      // The last choice stays: else each batch would wait for a first one that is gone.
      if (failures > 0) index = failures % all.length
      return all[index]!
    },
    knownUrl: () => all[index],
    authorization,
  }
}

/** The store of the control plane, at whatever port it has when it is asked. */
export function controlPlaneStore(house: House): Collector {
  const { token, gate } = house
  let known: string | undefined
  return {
    name: 'the control plane',
    async findUrl(failures) {
      if (failures > 0 || known === undefined) known = await findStore(house)
      return known
    },
    knownUrl: () => known,
    onMove: (listener) =>
      house.controlPlane.addressOf('observe').onMove!(() => {
        known = undefined
        listener()
      }),
    trustFor: ({ hostname }) => gate.trustFor(hostname.replace(/^\[|\]$/g, '')),
    agent: gate.agent,
    authorization: token.isEmpty ? token : new Secret(`Bearer ${token.reveal()}`),
  }
}

async function findStore({ gate, controlPlane, parts }: House): Promise<string> {
  // The control plane has the store itself, and need not know its own address.
  const own = parts.filter(({ module: { name, api } }) => name === 'observe' && api !== undefined)
  const door = own.flatMap(({ part }) => part.doors ?? [])[0]
  const source = door?.address ?? controlPlane.addressOf('observe')
  const address = typeof source === 'string' ? source : await source()
  return address.includes('://') ? address : `${gate.agent ? 'https' : 'http'}://${address}`
}

export function headersOf(type: string, authorization: Secret): Record<string, string> {
  return {
    'content-type': type,
    ...(!authorization.isEmpty && { authorization: authorization.reveal() }),
  }
}

/** Resolves with the status. Not by `fetch`, which copies the body and takes long to load. */
export function post(
  url: URL,
  type: string,
  { authorization, agent }: Pick<Collector, 'authorization' | 'agent'>,
  body: readonly Buffer[],
): Promise<number> {
  const send = url.protocol === 'https:' ? process.getBuiltinModule('node:https').request : request
  const headers = {
    ...headersOf(type, authorization),
    'content-length': body.reduce((sum, { length }) => sum + length, 0),
  }
  return new Promise((resolve, reject) => {
    const sent = send(url, { method: 'POST', headers, agent }, (answer) => {
      answer.resume().on('close', () => {
        // The caller writes into the body again.
        if (!sent.writableFinished) sent.destroy()
        resolve(answer.statusCode!)
      })
    })
    const giveUp = (): void => void sent.destroy(new Error(`no answer in ${requestTimeoutMs} ms`))
    const timer = setTimeout(giveUp, requestTimeoutMs)
    sent.on('error', reject).on('close', () => clearTimeout(timer))
    for (const part of body) sent.write(part)
    sent.end()
  })
}
