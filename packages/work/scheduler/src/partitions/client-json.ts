/**
 * The JSON in which nodes forward a client's requests and their responses. Unlike a frame, it has
 * the names of the fields, and nodes of 0.4.0 send and read these names. @format
 */
import { anyHandler, type Profile } from '../protocol/worker-api.ts'

const wireNames: ReadonlyMap<string, string> = new Map([
  ['problemJson', 'trouble'],
  ['sagaHistory', 'memory'],
])
const ownNames: ReadonlyMap<string, string> = new Map(
  Array.from(wireNames, ([own, wire]) => [wire, own]),
)

/** A call of the service `client`. It is translated only if it is sent to another node. */
export class ClientCall {
  readonly name = 'client'
  readonly request: unknown
  #isSent = false

  constructor(request: unknown) {
    this.request = request
  }

  toJSON(): object {
    this.#isSent = true
    return { name: this.name, request: encodeClientJson(this.request) }
  }

  readResponse(response: unknown): unknown {
    return this.#isSent ? decodeClientJson(response) : response
  }
}

export function encodeClientJson(value: unknown): unknown {
  return mapObjects(value, (fields) => withWorkerFlags(renameFields(fields, wireNames)))
}

export function decodeClientJson(value: unknown): unknown {
  return mapObjects(value, (fields) => renameFields(fields, ownNames))
}

/** Adds the flags of protocol/frames.ts to a worker's profile. An XXL-Job executor has none. */
function withWorkerFlags(fields: object): object {
  if (!('ageMs' in fields && 'handlers' in fields)) return fields
  if ((fields as Profile).handlers.some(({ name }) => name === anyHandler)) return fields
  return { ...fields, overlapsReports: true, readsEscapedNames: true }
}

function renameFields(fields: object, names: ReadonlyMap<string, string>): object {
  if (!Object.keys(fields).some((name) => names.has(name))) return fields
  const entries = Object.entries(fields) as [string, unknown][]
  return Object.fromEntries(entries.map(([name, value]) => [names.get(name) ?? name, value]))
}

/** Returns a copy, in which each object has been replaced, the innermost first. */
function mapObjects(value: unknown, replace: (fields: object) => object): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item) => mapObjects(item, replace))
  const copy: Record<string, unknown> = { ...value }
  for (const name of Object.keys(copy)) copy[name] = mapObjects(copy[name], replace)
  return replace(copy)
}
