/** The secret stores: a JSON file, and the environment. No message contains a secret's value. */
import {
  isFields,
  messageOf,
  parseDataFile,
  readTextFile,
  type Literal,
} from '@settee/kit/internal'
import { checkMetadataNames, describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { badOption } from '../errors.ts'
import { asJsonText } from '../protocol/json.ts'

/** The values of one secret, by key. A single value has the secret's name as its key. */
export type SecretValues = Readonly<Record<string, string>>

/** The secrets by name, as they were when the store was opened. */
export type SecretStore = ReadonlyMap<string, SecretValues>

/** These variables configure the runtime itself, and include its tokens. */
const reservedVariables = /^(SETTEE_|DAPR_|APP_API_TOKEN$)/i

/** @throws SETTEE_RUNTIME_BAD_OPTION. */
export function openSecretStore(
  component: Component,
  env: Readonly<Record<string, string | undefined>>,
  warn: (message: string) => void = () => {},
): SecretStore {
  const isFile = component.type === 'local.file'
  const names = isFile
    ? ['secretsFile', 'nestedSeparator', 'multiValued', 'uniqueKeys']
    : ['prefix']
  checkMetadataNames(component, names, warn)
  if (isFile) return readSecretsFile(component, warn)
  const prefix = component.metadata.get('prefix') ?? ''
  const secrets = new Map<string, SecretValues>()
  for (const [variable, value] of Object.entries(env)) {
    const name = variable.slice(prefix.length)
    const isOffered = variable.startsWith(prefix) && !reservedVariables.test(variable)
    if (isOffered && name !== '' && value !== undefined) secrets.set(name, { [name]: value })
  }
  return secrets
}

function readSecretsFile(component: Component, warn: (message: string) => void): SecretStore {
  const { metadata } = component
  const refuse = (problem: string): never => {
    throw badOption(`${describeComponent(component)} cannot be opened: ${problem}`)
  }
  const path = metadata.get('secretsfile') || refuse('set the metadata "secretsFile"')
  const separator = metadata.get('nestedseparator') || ':'
  const readFlag = (name: string): boolean => {
    const text = (metadata.get(name.toLowerCase()) || 'false').toLowerCase()
    if (text !== 'true' && text !== 'false') refuse(`the metadata "${name}" must be true or false`)
    return text === 'true'
  }
  const [isMultiValued, hasUniqueKeys] = [readFlag('multiValued'), readFlag('uniqueKeys')]
  const onRepeatedKey = (key: string): void => {
    const problem = `${path}: the key ${JSON.stringify(key)} is given twice`
    if (hasUniqueKeys) throw badOption(`${problem}; remove one`)
    warn(`${problem}, and its last value is used; remove one`)
  }
  let fields: ReadonlyMap<string, unknown>
  try {
    fields = membersOf(parseSecrets(readTextFile(path), path, onRepeatedKey))!
  } catch (error) {
    return refuse(messageOf(error))
  }
  const flatten = (members: ReadonlyMap<string, unknown>): Map<string, string> => {
    const values = new Map<string, string>()
    for (const [name, value] of listValues(members, '', separator)) {
      if (values.has(name)) refuse(`${path} has two values with the name "${name}"; rename one`)
      values.set(name, value)
    }
    return values
  }
  if (!isMultiValued)
    return new Map(Array.from(flatten(fields), ([name, value]) => [name, { [name]: value }]))
  return new Map(
    Array.from(fields, ([name, value]) => [
      name,
      Object.fromEntries(flatten(membersOf(value) ?? new Map([[name, value]]))),
    ]),
  )
}

/** Dapr takes any standard JSON, in which the last value of a repeated key counts. */
function parseSecrets(text: string, path: string, onRepeatedKey: (key: string) => void): unknown {
  const isStandard = text.trimStart().startsWith('{') && asJsonText(Buffer.from(text)) !== undefined
  if (!isStandard) return parseDataFile(text, path, 'json').fields
  for (const key of new Set(listRepeatedKeys(text))) onRepeatedKey(key)
  return JSON.parse(text, (_, value: unknown, context?: { source?: string }) =>
    typeof value === 'number' ? context!.source : value,
  )
}

/** @param json standard JSON. */
function* listRepeatedKeys(json: string): Generator<string> {
  const openObjects: Set<string>[] = []
  for (const [token, quoted, colon] of json.matchAll(/("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}]/g)) {
    if (token === '{') openObjects.push(new Set())
    if (token === '}') openObjects.pop()
    if (colon === undefined) continue
    const key = JSON.parse(quoted!) as string
    if (openObjects.at(-1)!.has(key)) yield key
    openObjects.at(-1)!.add(key)
  }
}

/** Lists the values at any depth, with their joined names. Numbers keep their digits. */
function* listValues(
  members: ReadonlyMap<string, unknown>,
  prefix: string,
  separator: string,
): Generator<readonly [string, string]> {
  for (const [key, value] of members) {
    const nested = membersOf(value)
    if (nested !== undefined) yield* listValues(nested, prefix + key + separator, separator)
    else yield [prefix + key, String((value as string | Literal | null) ?? '')]
  }
}

/** Returns the fields of an object or the elements of an array, and undefined for other values. */
function membersOf(value: unknown): ReadonlyMap<string, unknown> | undefined {
  return isFields(value) || Array.isArray(value) ? new Map(Object.entries(value)) : undefined
}
