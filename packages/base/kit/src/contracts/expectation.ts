/**
 * Says what a schema has expected. It reads only those fields of an issue that Zod and Valibot take
 * from the schema, and never the message or the input. A single allowed value may be a secret.
 */
type Issue = Readonly<Record<string, unknown>>

const maxLength = 120
const valibotLimit = /^(?:min_|max_|gt_|lt_)(value|length|size|bytes)$/

/** Returns undefined for other libraries, and for the user's own checks. */
export function describeExpectation(vendor: string, issue: Issue): string | undefined {
  const text =
    vendor === 'zod' ? readZod(issue) : vendor === 'valibot' ? readValibot(issue) : undefined
  return typeof text === 'string' && text.length <= maxLength ? text : undefined
}

function readZod(issue: Issue): unknown {
  const { code, origin, values } = issue
  if (code === 'invalid_type') return issue['expected']
  if (code === 'invalid_format') return `the format ${String(issue['format'])}`
  if (code === 'unrecognized_keys') return 'no further fields'
  if (code === 'invalid_value' && Array.isArray(values) && values.length > 1)
    return values.map((one) => (typeof one === 'string' ? `"${one}"` : String(one))).join(' | ')
  if (code !== 'too_small' && code !== 'too_big') return undefined
  const [sign, limit] = code === 'too_small' ? ['>', issue['minimum']] : ['<', issue['maximum']]
  const measure = ['string', 'array'].includes(String(origin ?? issue['type'])) ? 'length' : 'value'
  return `${measure} ${sign}${issue['inclusive'] === false ? '' : '='}${String(limit)}`
}

function readValibot({ kind, type, expected }: Issue): unknown {
  const name = String(type)
  if (kind === 'schema' && name !== 'literal' && name !== 'custom')
    return expected === 'never' ? 'no such field' : expected
  const [, measure] = valibotLimit.exec(name) ?? []
  if (measure !== undefined) return `${measure} ${String(expected)}`
  const isFormat = kind === 'validation' && expected === null && !name.includes('check')
  return isFormat ? `the format ${name}` : undefined
}
