/**
 * The content of a settings document: a flat JSON object. A string is parsed like a flag's value.
 *
 *     { "shop.hotLimit": 3, "shop.wait": "5s", "pay.key": { "$secret": "…encrypted…" } }
 */
import type { SettingTexts } from '@settee/boot/internal'
import {
  Literal,
  messageOf,
  nearestOf,
  parseDataFile,
  parseExactJson,
  parseSetting,
  resolveLiterals,
  type Setting,
} from '@settee/kit/internal'
import { hidden, settingsGroup, type Changed } from '../api.ts'
import { idOf, versionOf, type DeclaredSetting, type Document } from '../core/store.ts'
import { configError, refused } from '../errors.ts'
import type { Vault } from './vault.ts'

export type Values = Readonly<Record<string, unknown>>

const invalidContentMessage = `a document of the group "${settingsGroup}" must be a JSON object of keys and values`
const numberTypes: readonly unknown[] = ['integer', 'port', 'durationMs', 'sizeBytes']

export function isSettings({ key }: Document): boolean {
  return key.group === settingsGroup
}

export function contentOf(document: Document, version?: number): string | null {
  return versionOf(document, version)?.content ?? null
}

export function parseValues(content: string | null): Values {
  const values = parseJsonOrText(content ?? '{}')
  if (typeof values === 'object' && values !== null && !Array.isArray(values)) {
    return Object.setPrototypeOf(values, null) as Values
  }
  throw refused(invalidContentMessage)
}

/**
 * Like {@link parseValues}, for a document that a user has written. Numbers keep all their digits.
 */
export function parseWrittenValues(content: string): Values {
  try {
    return mapValues(parseDataFile(content, 'the document', 'json').fields, (_key, value) =>
      value instanceof Literal ? value.text : resolveLiterals(value),
    )
  } catch (error) {
    throw refused(`${invalidContentMessage}; ${messageOf(error)}`)
  }
}

/** Sorts the keys, so that equal values give equal text. */
export function formatValues(values: Values): string {
  const entries = Object.entries(values).filter(([, value]) => value !== null)
  return JSON.stringify(Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1))))
}

export function mapValues<Result>(values: Values, map: (key: string, value: unknown) => Result) {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, map(key, value)]))
}

export function declarationOf({ declared }: Document, key: string): DeclaredSetting | undefined {
  return Object.hasOwn(declared, key) ? declared[key] : undefined
}

export function isSecret(document: Document, key: string, value: unknown): boolean {
  return isEncrypted(value) || declarationOf(document, key)?.type === 'secret'
}

export function showValue(document: Document, key: string, value: unknown): string | null {
  if (value === undefined || value === null) return null
  return isSecret(document, key, value) ? hidden : textOf(value)
}

export function showContent(document: Document, content: string): string {
  if (!isSettings(document)) return content
  const hide = (key: string, value: unknown) => (isSecret(document, key, value) ? hidden : value)
  return JSON.stringify(mapValues(parseValues(content), hide))
}

export function diffContent(document: Document, from: string | null, to: string | null): Changed[] {
  if (!isSettings(document)) return from === to ? [] : [{ key: 'content', before: from, after: to }]
  const [oldValues, newValues] = [parseValues(from), parseValues(to)]
  return Object.keys({ ...oldValues, ...newValues })
    .filter((key) => textOf(oldValues[key]) !== textOf(newValues[key]))
    .toSorted()
    .map((key) => ({
      key,
      before: showValue(document, key, oldValues[key]),
      after: showValue(document, key, newValues[key]),
    }))
}

/**
 * Returns the values with secrets decrypted. Send the result only to instances.
 * @throws SETTEE_CONFIG_BAD_KEY.
 */
export function decryptTexts(
  vault: Vault,
  document: Document,
  content: string | null,
): SettingTexts {
  return mapValues(parseValues(content), (key, value) => {
    if (!isEncrypted(value)) return textOf(value)
    const decrypted = vault.decrypt(idOf(document.key) + key, value.$secret)
    if (decrypted !== undefined) return decrypted.text
    const advice = 'start the control plane with the original --config.key, or set the secret again'
    throw configError('SETTEE_CONFIG_BAD_KEY', `${key} was encrypted with another key; ${advice}`, {
      details: { secret: key },
    })
  })
}

/**
 * Returns the stored form of the value that a user has given for `key`. `oldValue` is the value
 * that it replaces.
 */
export async function toStoredValue(
  vault: Vault,
  document: Document,
  [key, newValue]: readonly [string, unknown],
  oldValue: unknown,
): Promise<unknown> {
  if (newValue === null) return null
  const text = textOf(newValue)
  if (isSecret(document, key, oldValue)) {
    const secretId = idOf(document.key) + key
    const decrypted = isEncrypted(oldValue) ? vault.decrypt(secretId, oldValue.$secret) : undefined
    const plaintext = text === hidden ? decrypted?.text : text
    if (plaintext === undefined || (plaintext === decrypted?.text && !decrypted.isStale))
      return oldValue ?? null
    return { $secret: await vault.encrypt(secretId, plaintext) }
  }
  return plainValueOf(key, text, declarationOf(document, key)?.type)
}

/**
 * Returns a non-secret value as a JSON value if that has the same meaning as its text. Otherwise
 * returns the text.
 */
function plainValueOf(
  key: string,
  text: string,
  type: DeclaredSetting['type'] | undefined,
): unknown {
  // Files allow more spellings than flags do, such as `True`, `5.0` and `1e3`. `1.000` is refused,
  // because the user may mean 1000.
  if (type === 'boolean' && /^(true|false)$/i.test(text)) return text.toLowerCase() === 'true'
  // If parsing would change the value, for example by rounding a number, it is kept as text, so
  // that the type check refuses it.
  const value = parseJsonOrText(text, (json) => parseExactJson(json, key))
  if (numberTypes.includes(type) && typeof value === 'number' && !/\.\d{3}$/.test(text))
    return value
  if (type === 'string' || typeof value === 'string' || value === null) return text
  return !isEncrypted(value) && (type === 'json' || textOf(value) === text) ? value : text
}

export function refuseUndeclared(document: Document, key: string): never {
  const declaredKeys = Object.keys(document.declared)
  const nearestKey = nearestOf(key, declaredKeys)
  // Instances declare only their dynamic settings, so an undeclared key may still be the name of a
  // static setting.
  const advice =
    nearestKey === undefined
      ? 'start an instance that declares it with isDynamic: true, or pass --undeclared'
      : `did you mean "${nearestKey}"? If not, declare it with isDynamic: true`
  throw refused(
    `"${document.key.dataId}" declares no dynamic setting "${key.slice(0, 256)}"; ${advice}`,
  )
}

/**
 * Validates a value against its stored declaration. Used when no running instance can validate the
 * value.
 */
export async function checkDeclared(
  key: string,
  declared: DeclaredSetting,
  text: string,
): Promise<void> {
  const { type, schema } = declared
  const value = parseSetting(key, { type } as Setting, text)
  if (schema === null) return
  const { Validator } = await import('@cfworker/json-schema')
  const validator = new Validator(schema)
  const problem = validator.validate(type === 'secret' ? text : value).errors.at(-1)
  if (problem === undefined) return
  const path = key + problem.instanceLocation.slice(1)
  throw refused(
    type === 'secret'
      ? `the secret "${key}" does not match its schema`
      : `${path}: ${problem.error}`,
  )
}

function isEncrypted(value: unknown): value is { readonly $secret: string } {
  return typeof value === 'object' && value !== null && '$secret' in value
}

export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

function parseJsonOrText(text: string, parse: (json: string) => unknown = JSON.parse): unknown {
  try {
    return parse(text)
  } catch {
    return text
  }
}
