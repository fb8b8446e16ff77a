/** Converts between PostgreSQL's text form of values and JSON text, without rounding a number. */
import { splitJsonArray } from '../protocol/json.ts'

type Format = (text: string) => string

const quote: Format = (text) => JSON.stringify(text)
const asIs: Format = (text) => text
/** JSON has no numbers for NaN and Infinity. */
const formatNumber: Format = (text) => (/^-?\d/.test(text) ? text : quote(text))

const integerTypeIds = [20, 21, 23]
const jsonTypeIds = [114, 3802]

/** The id of a type, the id of its array, and the JSON form that Dapr's driver gives it. */
const types: readonly (readonly [number, number, Format])[] = [
  [16, 1000, (text) => String(text === 't')],
  [17, 1001, formatBytes],
  [19, 1003, quote], // name
  [20, 1016, asIs], // bigint
  [21, 1005, asIs], // smallint
  [23, 1007, asIs], // integer
  [25, 1009, quote], // text
  [26, 1028, asIs], // oid
  [114, 199, asIs], // json
  [700, 1021, formatNumber], // real
  [701, 1022, formatNumber], // double precision
  [1042, 1014, quote], // char
  [1043, 1015, quote], // varchar
  [1082, 1182, formatInstant], // date
  [1083, 1183, (text) => `{"Microseconds":${readMicroseconds(text)},"Valid":true}`], // time
  [1114, 1115, formatInstant], // timestamp
  [1184, 1185, formatInstant], // timestamptz
  [1186, 1187, formatInterval],
  [1700, 1231, formatNumber], // numeric
  [2950, 2951, (text) => `[${Buffer.from(text.replaceAll('-', ''), 'hex').join()}]`], // uuid
  [3802, 3807, asIs], // jsonb
]

const formats = new Map<number, Format>(
  types.flatMap(([id, arrayId, format]): [number, Format][] => [
    [id, format],
    [arrayId, (text) => formatArray(text, format)],
  ]),
)

/** Returns the function that turns a value of this type into JSON. Other types become strings. */
export function findFormat(typeId: number): Format {
  return formats.get(typeId) ?? quote
}

function formatBytes(text: string): string {
  if (text.startsWith('\\x')) return quote(Buffer.from(text.slice(2), 'hex').toString('base64'))
  const characters = text.replaceAll(/\\(\\|[0-7]{3})/g, (_whole, code: string) =>
    code === '\\' ? code : String.fromCodePoint(Number.parseInt(code, 8)),
  )
  return quote(Buffer.from(characters, 'latin1').toString('base64'))
}

/** Returns RFC 3339 in UTC. What that cannot express, such as `infinity`, stays as it is. */
function formatInstant(text: string): string {
  const pattern = /^(\d{4}-\d\d-\d\d)(?: (\d\d:\d\d:\d\d)(\.\d+)?([+-][\d:]+)?)?$/
  const [, date, time = '00:00:00', fraction = '', offset = '+00'] = pattern.exec(text) ?? []
  if (date === undefined) return quote(text)
  const at = Date.parse(`${date}T${time}Z`) - Number(readMicroseconds(offset)) / 1000
  return quote(new Date(at).toISOString().replace('.000', fraction))
}

function formatInterval(text: string): string {
  const pattern = /^(?:(\S+) years? ?)?(?:(\S+) mons? ?)?(?:(\S+) days? ?)?([+-]?\d+:[\d:.]+)?$/
  const [whole, years = 0, months = 0, days = 0, time = '0'] = pattern.exec(text) ?? []
  if (whole === undefined) return quote(text)
  const monthCount = Number(years) * 12 + Number(months)
  return `{"Microseconds":${readMicroseconds(time)},"Days":${Number(days)},"Months":${monthCount},"Valid":true}`
}

/** @param text such as `+08` or `-01:02:03.5`. */
function readMicroseconds(text: string): bigint {
  const [hours = '0', minutes = '0', seconds = '0', fraction = ''] = text.match(/\d+/g) ?? []
  const wholeSeconds = (BigInt(hours) * 60n + BigInt(minutes)) * 60n + BigInt(seconds)
  const total = wholeSeconds * 1_000_000n + BigInt(fraction.padEnd(6, '0'))
  return text.startsWith('-') ? -total : total
}

function formatArray(text: string, format: Format): string {
  // An array whose first index is not 1 begins with its bounds.
  const elements = text.slice(text.indexOf('{'))
  return elements.replaceAll(/[{}]|"[^"\\]*(?:\\.[^"\\]*)*"|[^{},]+/gs, (token) => {
    if (token === '{') return '['
    if (token === '}') return ']'
    if (token === 'NULL') return 'null'
    return format(token.startsWith('"') ? token.slice(1, -1).replaceAll(/\\(.)/gs, '$1') : token)
  })
}

/** Whether the text of this JSON value depends on the type of its parameter, as for `[1]` or `1.0`. */
export function dependsOnType(json: string): boolean {
  return json.startsWith('[') || (/[.e]/i.test(json) && Number.isSafeInteger(Number(json)))
}

/** Returns the text of a parameter. A string is sent as it is, also to a JSON column. */
export function toParameter(json: string, typeId = 0): string | null {
  if (json === 'null') return null
  if (json.startsWith('"')) return JSON.parse(json) as string
  if (!dependsOnType(json) || jsonTypeIds.includes(typeId)) return json
  const elements = splitJsonArray(json)
  if (elements === undefined) return integerTypeIds.includes(typeId) ? String(Number(json)) : json
  const elementId = types.find(([, arrayId]) => arrayId === typeId)?.[0] ?? 0
  const texts = elements.map((element) => {
    if (element.startsWith('[') && !jsonTypeIds.includes(elementId))
      return toParameter(element, typeId)
    const text = toParameter(element, elementId)
    return text === null ? 'NULL' : `"${text.replaceAll(/["\\]/g, '\\$&')}"`
  })
  return `{${texts.join()}}`
}
