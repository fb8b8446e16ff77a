/** Defines which exposed values the engine can add, and which texts it can compare exactly. */
import { maxWeighedBytes } from '../core/fast-path-support.ts'
import type { ExposedValue } from './dialect.ts'
import type { Cell, DialectName } from './ports.ts'

export interface ValueRules {
  /** The integer and decimal types. */
  readonly exactTypes: ReadonlySet<number>
  numberOf(value: ExposedValue): string
  /** Undefined for a value that has no collation. */
  collationOf(value: ExposedValue): Cell | undefined
  /** The key by which a text is compared, if it has one. */
  keyOf(value: ExposedValue): string | undefined
  /**
   * A query for one row: what the keys decide (`order`, `equality` or NULL), the key that pads the
   * shorter of two keys, and a sample that must be equal on all servers. Undefined if the keys
   * decide nothing.
   */
  collationSql(name: string): string | undefined
}

/**
 * The collations whose weights disagree with the server's comparison, and those that put several
 * levels into one weight string without a separator.
 */
const inexactCollations =
  /^(?:big5|gb18030)_chinese|^tis620_thai|_czech_cs$|_w2$|_uca\d+_(?!.*ai_ci$)/

const mysql: ValueRules = {
  exactTypes: new Set([0, 1, 2, 3, 8, 9, 246]),
  numberOf: ({ cells }) => Buffer.from(cells[1]!, 'hex').toString('latin1'),
  collationOf: ({ cells }) => cells[2],
  keyOf: ({ cells }) =>
    cells[1]!.length > 2 * maxWeighedBytes ? undefined : (cells[3] ?? undefined),
  collationSql(name) {
    if (!/^\w+_\w+$/.test(name) || inexactCollations.test(name)) return undefined
    const [space, spaces, sample] = [' ', '  ', 'aZ9-ßé中'].map(
      (text) =>
        `CONVERT(_utf8mb4 x'${Buffer.from(text).toString('hex')}' USING ${name.split('_')[0]}) COLLATE ${name}`,
    )
    return `SELECT 'order', IF(${space} = ${spaces}, HEX(WEIGHT_STRING(${space})), NULL), HEX(WEIGHT_STRING(${sample}))`
  },
}

const paddedTextOid = 1042
/** name, text, char and varchar. */
const textOids = new Set([19, 25, paddedTextOid, 1043])

const postgres: ValueRules = {
  exactTypes: new Set([20, 21, 23, 1700]),
  numberOf: ({ cells }) => cells[0]!,
  collationOf: ({ column, cells }) => (textOids.has(column.type) ? cells[1] : undefined),
  keyOf({ column, cells }) {
    // JavaScript would compare UTF-16 code units, which have another order than UTF-8 bytes.
    const bytes = Buffer.from(cells[0]!)
    const end =
      column.type === paddedTextOid ? bytes.findLastIndex((byte) => byte !== 32) + 1 : undefined
    return bytes.toString('latin1', 0, end)
  },
  // All collations of this name must agree, because the client's search_path is not known here.
  // pg_database has datlocprovider only since PostgreSQL 15.
  collationSql: (name) => `
    SELECT CASE WHEN bool_and(provider = 'b' OR provider = 'c' AND locale IN ('C', 'POSIX')) THEN 'order'
      WHEN bool_and(collisdeterministic) THEN 'equality' END
    FROM pg_catalog.pg_collation, pg_catalog.pg_database d, LATERAL (SELECT
      coalesce(nullif(collprovider::text, 'd'), to_jsonb(d) ->> 'datlocprovider', 'c') AS provider,
      CASE collprovider WHEN 'd' THEN datcollate::text ELSE collcollate::text END AS locale) resolved
    WHERE datname = current_database() AND getdatabaseencoding() = 'UTF8'
      AND quote_ident(collname) = convert_from(decode('${Buffer.from(name).toString('hex')}', 'hex'), 'UTF8')`,
}

export const valueRules: Readonly<Record<DialectName, ValueRules>> = { mysql, postgres }
