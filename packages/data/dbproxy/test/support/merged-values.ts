/** Column types and values for the comparison of merged reads with one database. */
import type { DialectName } from '../../src/engine/ports.ts'

export interface Sample {
  readonly type: string
  /** SQL expressions. */
  readonly values: readonly string[]
  /** What the engine must do without sending rows back. `sum` includes `order`, and that `equality`. */
  readonly local: 'sum' | 'order' | 'equality' | 'nothing'
}

/** Padding, case, accents, expansions, contractions, and characters beyond the basic plane. */
const texts: readonly string[] =
  '| |\t|a|A|a |a  |a\t|a \t|a\u0001|a b|a\u00a0|ä|ae|á|a\u0301|b|ß|ss|ßßß|sssssr|c|ch|cz|h|aa|å|z|_|ı|中|啊|あ|ア|เก|\uff5e|😀|😁'.split(
    '|',
  )

const quoted = (list: string): string[] => list.split('|').map((text) => `'${text}'`)

/** Whether the server's own result for the text depends on its plan, so that none is expected. */
function isPlanDependent(text: string, type: string, collation: string): boolean {
  // MariaDB's sort pads keys even under NO PAD: with spaces for CHAR, and otherwise with zeros.
  if (collation.includes('nopad'))
    return type.startsWith('char') ? /\p{Cc}/u.test(text) : text.endsWith('\0')
  // MySQL compares a trailing no-break space like padding, but hashes it like a letter.
  return /unicode|czech/.test(collation) && text.endsWith('\u00a0')
}

function mysqlText(type: string, collation: string, local: Sample['local'] = 'order'): Sample {
  const values = [...texts, 'a\0']
    .filter((text) => !isPlanDependent(text, type, collation))
    .map(
      (text) =>
        `CONVERT(_utf8mb4 x'${Buffer.from(text).toString('hex')}' USING ${collation.split('_')[0]})`,
    )
  return { type: collation === 'binary' ? type : `${type} COLLATE ${collation}`, values, local }
}

function postgresText(type: string, local: Sample['local']): Sample {
  return { type, values: quoted(texts.join('|')), local }
}

const numbers: Sample[] = [
  ['int', '2147483647|2147483647|-3|0|1|1|2|10000|9999'],
  ['bigint', '9223372036854775807|9223372036854775806|-9223372036854775808|7|0'],
  ['decimal(12, 2)', '19.99|-0.01|0.01|-3|0|-1000.05|0.02'],
  ['decimal(12, 5)', '0.00002|1|-7.00001|0|2|-0.00004|5'],
  ['decimal(50, 28)', '1e20|100000000000000000000.0000000000000000000000000001|-1e-28|2|-5'],
].map(([type, list]) => ({ type: type!, values: quoted(list!), local: 'sum' }))

const ordered = (type: string, list: string): Sample => ({
  type,
  values: quoted(list),
  local: 'order',
})

export function samplesOf(flavour: DialectName | 'mariadb'): Sample[] {
  if (flavour === 'postgres') return postgresSamples
  const isMariadb = flavour === 'mariadb'
  const noPad = isMariadb ? 'utf8mb4_general_nopad_ci' : 'utf8mb4_0900_ai_ci'
  const collations = `utf8mb4_bin utf8mb4_unicode_ci utf8mb4_czech_ci latin1_swedish_ci latin1_german2_ci gbk_chinese_ci utf16_unicode_ci
    ${isMariadb ? 'utf8mb4_uca1400_ai_ci utf8mb4_nopad_bin' : 'utf8mb4_0900_as_cs utf8mb4_0900_bin'}`
  const inexact = isMariadb ? 'utf8mb4_uca1400_as_cs' : 'latin2_czech_cs'
  return [
    ...['varchar(20)', 'char(20)', 'text'].flatMap((type) => [
      mysqlText(type, 'utf8mb4_general_ci'),
      mysqlText(type, noPad),
    ]),
    ...collations.split(/\s+/).map((name) => mysqlText('varchar(20)', name)),
    ...['binary(9)', 'varbinary(9)'].map((type) => mysqlText(type, 'binary')),
    {
      type: `varchar(20) COLLATE ${inexact}`,
      values: quoted('a|A|a |á|ab|b|ch|h'),
      local: 'nothing',
    },
    {
      type: 'text',
      values: ['b', 'A', 'a', 'c'].map((one) => `REPEAT('${one}', 1100)`),
      local: 'nothing',
    },
    { type: "enum('z', 'a', 'M')", values: quoted('a|z|M'), local: 'nothing' },
    { type: "set('z', 'a')", values: quoted('a|z|z,a|'), local: 'nothing' },
    ordered('time(6)', '-838:59:59|-00:00:00.000001|00:00:00|09:59:59.9|100:00:00'),
    ordered('datetime(3)', '1000-01-01 00:00:00.1|2026-01-01 00:00:00.001|2026-01-01 00:00:00.01'),
    ordered('double', '-1e300|0.1|2|10'),
    ...numbers,
    {
      type: 'bigint unsigned',
      values: quoted('18446744073709551615|18446744073709551614|9223372036854775808|0|5'),
      local: 'sum',
    },
  ]
}

const postgresSamples: Sample[] = [
  ...['text COLLATE "C"', 'char(9) COLLATE "POSIX"', 'varchar(9) COLLATE ucs_basic', 'name'].map(
    (type) => postgresText(type, 'order'),
  ),
  ...['text', 'text COLLATE "cs-x-icu"', 'char(9) COLLATE "und-x-icu"'].map((type) =>
    postgresText(type, 'equality'),
  ),
  postgresText('text COLLATE ignoring_case', 'nothing'),
  ordered(
    'timestamptz',
    '2026-10-25 00:50Z|2026-10-25 01:10Z|2026-10-25 01:10:00.000001Z|1800-01-01Z|0044-03-15Z BC|0401-03-01Z BC|0099-01-01Z|290000-01-01Z|infinity|-infinity',
  ),
  ordered('date', '0001-01-01|0001-12-31 BC|2024-02-29|5000000-01-01|infinity'),
  ordered('time', '00:00|24:00|09:00:00.5|09:00:00.05|09:00'),
  ordered('uuid', ['f', '0', 'a', '9'].map((digit) => digit.repeat(32)).join('|')),
  ordered('bytea', String.raw`|\x00|\xff|\x0001|a`),
  ordered('float8', '-Infinity|1e300|0.1|2|10'),
  { type: 'interval', values: quoted('1 mon|31 days|-1 sec'), local: 'nothing' },
  { type: 'numeric', values: quoted('NaN|Infinity|-Infinity|1e400|1|2|3|4|5'), local: 'sum' },
  { type: 'numeric', values: quoted('1e40|7e-24|-1.50|0.0001|0|10000|3.333'), local: 'sum' },
  ...numbers,
]
