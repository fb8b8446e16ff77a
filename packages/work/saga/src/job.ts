/**
 * Maps a saga to the scheduler: one durable job per version, whose payload is the saga's outline.
 */
import { refuseNewerMarker } from '@settee/kit/internal'
import type { Graph, Outline } from './core/graph.ts'

const jobPrefix = 'saga:'

export function jobNameOf({ name, version }: Pick<Graph, 'name' | 'version'>): string {
  return `${jobPrefix}${name}@${version}`
}

/** Compresses the outline, and removes local directory names from source positions. */
export function packOutline(graph: Graph): string {
  const json = JSON.stringify(graph, (key, value: unknown) =>
    key === 'position' ? String(value).replace(/^.*[/\\]/, '') : value,
  )
  return process.getBuiltinModule('node:zlib').deflateRawSync(json).toString('base64')
}

export function unpackOutline(packed: string): Outline {
  refuseNewerMarker('the outline of a saga', packed)
  const json = process
    .getBuiltinModule('node:zlib')
    .inflateRawSync(Buffer.from(packed, 'base64'), { maxOutputLength: 2 ** 21 })
  return JSON.parse(json.toString()) as Outline
}
