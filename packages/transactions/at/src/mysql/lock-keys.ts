/**
 * The global lock keys of rows. A key is the stored value as Java prints it (String.valueOf of the
 * driver's object), so that Java clients use the same locks.
 *
 * The database may treat different texts as equal: `Anna`, `ANNA` and `anna ` are one key under
 * most collations. Such a row gets a second, normalised lock key. A transaction that deletes `Anna`
 * thereby blocks the insertion of `ANNA`, which would otherwise prevent its rollback.
 */
import type { Field, UndoValue } from '../undo/undo-log.ts'
import type { Column, Table } from './table.ts'

export function lockTextsOf(
  { primaryKey }: Pick<Table, 'primaryKey'>,
  fields: readonly Pick<Field, 'name' | 'value'>[],
): readonly (readonly string[])[] {
  const values = primaryKey.map(({ name }) => fields.find((field) => field.name === name)!.value!)
  const storedTexts = values.map(javaText)
  const normalizedTexts = primaryKey.map((column, i) => normalizeText(column, storedTexts[i]!))
  return normalizedTexts.every((text, i) => text === storedTexts[i])
    ? [storedTexts]
    : [storedTexts, normalizedTexts]
}

function normalizeText({ type, hasInsensitiveCollation }: Column, text: string): string {
  if (type.charset === undefined) return text
  const trimmed = text.replace(/ +$/, '')
  if (!hasInsensitiveCollation) return trimmed
  return trimmed.normalize('NFKD').replaceAll(/\p{M}/gu, '').toUpperCase().toLowerCase()
}

function javaText({ javaType, text }: NonNullable<UndoValue>): string {
  if (javaType === 'java.time.LocalDateTime') {
    const [day, time = ''] = text.split(' ')
    const [clock = '', fraction = ''] = time.split('.')
    const fractionDigits = Math.ceil(fraction.length / 3) * 3
    const timeText = fraction === '' && clock.endsWith(':00') ? clock.slice(0, 5) : clock
    return `${day}T${timeText}${fraction === '' ? '' : `.${fraction.padEnd(fractionDigits, '0')}`}`
  }
  if (javaType === 'java.sql.Timestamp') return text.includes('.') ? text : `${text}.0`
  return text
}
