/** How a cache file holds its content, its checksum and its format version. */
import { hash } from 'node:crypto'
import { refuseNewerMarker, refuseNewerVersion } from '@settee/kit/internal'

/** Converts between the content of a cache and the JSON text of its file. */
export interface CacheLayout {
  wrap(content: object): string
  /** @throws SETTEE_FORMAT_NEWER, or an error that says why the text is damaged. */
  unwrap(text: string, path: string): unknown
}

/** The options of {@link createVersionedLayout}. */
export interface VersionedLayoutOptions {
  /** The field that holds the content. */
  readonly field: string
  readonly version: number
  /** Gets the JSON of the content. Default: SHA-256 in hexadecimal. */
  readonly computeChecksum?: (json: string) => string | number
}

/** `{ format, checksum, FIELD: content }` @format */
export function createVersionedLayout(options: VersionedLayoutOptions): CacheLayout {
  const { field, version, computeChecksum = sha256 } = options
  const checksumOf = (content: unknown) => computeChecksum(JSON.stringify(content ?? null))
  return {
    wrap: (content) =>
      JSON.stringify({ format: version, checksum: checksumOf(content), [field]: content }),
    unwrap(text, path) {
      const file = JSON.parse(text) as Record<string, unknown>
      refuseNewerVersion(path, Number(file['format']), version)
      if (file['checksum'] !== checksumOf(file[field])) throw createDamageError()
      return file[field]
    },
  }
}

/**
 * `{ ...content, checksum }`, for formats without a version field. Releases up to 0.2.0 wrote no
 * checksum, so a file without one is accepted.
 * @format
 */
export const flatLayout: CacheLayout = {
  wrap: (content) => JSON.stringify({ ...content, checksum: sha256(JSON.stringify(content)) }),
  unwrap(text, path) {
    refuseNewerMarker(path, text)
    const { checksum, ...content } = JSON.parse(text) as Record<string, unknown>
    if (checksum !== undefined && checksum !== sha256(JSON.stringify(content)))
      throw createDamageError()
    return content
  },
}

function sha256(json: string): string {
  return hash('sha256', json)
}

function createDamageError(): Error {
  return new Error('it is damaged: its checksum is wrong')
}
