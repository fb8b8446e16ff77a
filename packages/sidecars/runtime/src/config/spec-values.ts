/** Converts the `spec` of a resource to plain values, in which a name keeps its text. */
import { isFields, Literal, resolveLiterals } from '@settee/kit/internal'
import * as v from 'valibot'

/** In lower case, because Dapr ignores the case of keys. */
const nameKeys: ReadonlySet<string> = new Set(
  'name app topic deadlettertopic pubsubname storename allowedsecrets deniedsecrets'.split(' '),
)
/** State is stored under these names. They stay a `Literal`, for {@link formerNameOf}. */
const storedNameKeys: ReadonlySet<string> = new Set(['consumerid', 'version'])

/** The schema of a name that is written like a number, such as `1.10`. */
export const numericName: v.GenericSchema<Literal> = v.instance(Literal)

/** A key whose value is null, as when all its lines are comments, counts as absent. */
export function resolveSpec(value: unknown, key = ''): unknown {
  if (Array.isArray(value)) return value.map((item) => resolveSpec(item, key))
  if (isFields(value)) {
    const entries = Object.entries(value).filter(([, item]) => item !== null)
    return Object.fromEntries(
      entries.map(([name, item]) => [name, resolveSpec(item, name.toLowerCase())]),
    )
  }
  if (storedNameKeys.has(key)) return value
  const isNumeric = typeof value === 'number' || value instanceof Literal
  return isNumeric && nameKeys.has(key) ? String(value) : resolveLiterals(value)
}

/** The other name under which releases up to 0.2.0 have stored state: `1.1` for `1.10`. */
export function formerNameOf(name: unknown): string | undefined {
  return name instanceof Literal && name.isExact ? String(name.toValue()) : undefined
}
