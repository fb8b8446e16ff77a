/** Converts the value of a key column, as a statement names it, to the text in a lock key. */
import type { Column } from '../catalog/table.ts'

/** Returns a value as the server would print it; undefined if that is not certain. */
export type KeyReader = (text: string) => string | undefined

const readInteger: KeyReader = (text) => (/^(?:0|-?[1-9]\d{0,18})$/.test(text) ? text : undefined)
/** An entry of an index has at most 2,704 bytes. */
const readText: KeyReader = (text) => (text.length <= 500 && text.isWellFormed() ? text : undefined)
const readUuid: KeyReader = (text) =>
  /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text) ? text.toLowerCase() : undefined

const keyReaders: ReadonlyMap<string, KeyReader> = new Map([
  ['int2', readInteger],
  ['int4', readInteger],
  ['int8', readInteger],
  ['uuid', readUuid],
  ['text', readText],
  ['varchar', readText],
])

/** Under some collations, different texts are equal. */
export function keyReaderOf({ isPrimaryKey, collateSql, typeName }: Column): KeyReader | undefined {
  return isPrimaryKey && collateSql === '' ? keyReaders.get(typeName) : undefined
}

/** The oids of no type, int8, int2, int4, text, varchar and uuid. */
const exactTypes: ReadonlySet<unknown> = new Set([0, 20, 21, 23, 25, 1043, 2950])

/** Returns undefined if the value could match another text, or several rows. */
export function readKeyPart(read: KeyReader, parameter: unknown): string | undefined {
  // postgres.js wraps each parameter with its type.
  const isWrapped = parameter instanceof Object && 'type' in parameter && 'value' in parameter
  const value = isWrapped && exactTypes.has(parameter.type) ? parameter.value : parameter
  if (typeof value === 'number' && !Number.isSafeInteger(value)) return undefined
  const isScalar =
    typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint'
  return isScalar ? read(String(value)) : undefined
}
