/** Reads the YAML files of `--resources-path`: Dapr's components, and the other kinds of resources. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { readVariable, isFields, messageOf, readYamlDocuments } from '@settee/kit/internal'
import type { DataFile } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { defaultComponents } from './components.ts'
import { readComponents } from './read-components.ts'
import { Document } from './document.ts'
import type { Resource, RuntimeConfig } from './model.ts'
import { resolveSpec } from './spec-values.ts'

export interface ResourceOptions {
  readonly appId: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly warn: (message: string) => void
}

/** The kinds that a building block reads from `config.resources`. */
const blockKinds: readonly string[] = [
  'Subscription',
  'Configuration',
  'Resiliency',
  'TccAction',
  'Saga',
]

/** What to use instead of the kinds of Dapr that Settee does not support. */
const replacements: Readonly<Record<string, string>> = {
  HTTPEndpoint: 'call the address from the application',
}

/** These parts of a `Configuration` affect only diagnostics, so ignoring them is safe. */
const ignoredSettings: readonly string[] = ['tracing', 'metric', 'metrics', 'logging', 'features']

/**
 * @param paths of files, or of folders whose `.yaml` and `.yml` files are read.
 * @throws SETTEE_RUNTIME_BAD_OPTION, SETTEE_CONFIG_BAD_FILE.
 */
export function readResources(
  paths: readonly string[],
  options: ResourceOptions,
): Pick<RuntimeConfig, 'components' | 'resources'> {
  const files = [...new Set(paths.flatMap(listFiles))]
  const documents = files.flatMap((path) =>
    readYamlDocuments(path).map((file: DataFile) => new Document(path, file)),
  )
  const own = documents.filter((one) =>
    one.appliesTo(options.appId, readVariable('NAMESPACE', options.env)),
  )
  const seen = new Map<string, Document>()
  for (const document of own) {
    const key = `${document.kind} "${document.name}"`
    const first = seen.get(key)
    if (first !== undefined) document.refuse(`it is also defined in ${first.path}; remove one`)
    seen.set(key, document)
  }
  const isComponent = ({ kind }: Document): boolean => kind === 'Component'
  const components = readComponents(own.filter(isComponent), documents.filter(isComponent), options)
  for (const path of files.filter((file) => !documents.some((one) => one.path === file))) {
    // A failed write may have emptied the file that named the application's real store.
    if (components.some((one) => defaultComponents.includes(one)))
      throw badOption(
        `${path} has no resource; restore it, or remove it to use the default components`,
      )
    options.warn(`${path} has no resource`)
  }
  return {
    components,
    resources: own.filter((one) => !isComponent(one)).map((one) => readResource(one, options)),
  }
}

function listFiles(path: string): readonly string[] {
  let names: readonly string[]
  try {
    if (!statSync(path).isDirectory()) return [path]
    names = readdirSync(path)
  } catch (error) {
    throw badOption(`--resources-path cannot be read: ${messageOf(error)}`)
  }
  const files = names.filter((name) => /^[^.].*\.ya?ml$/i.test(name)).toSorted()
  // An empty folder is more likely a volume that was not mounted than a wish for the defaults.
  if (files.length === 0)
    throw badOption(`${path} has no .yaml file; omit --resources-path to use the defaults`)
  return files.map((name) => join(path, name))
}

function readResource(document: Document, { warn }: ResourceOptions): Resource {
  const { apiVersion, kind, name, path } = document
  if (!blockKinds.includes(kind)) {
    const advice = Object.hasOwn(replacements, kind)
      ? replacements[kind]
      : `use one of Component, ${blockKinds.join(', ')}`
    document.refuse(`this kind is not supported; ${advice}`)
  }
  if (kind === 'Configuration') {
    for (const setting of document.spec.entries().filter(({ key }) => key !== 'secrets')) {
      if (ignoredSettings.includes(setting.key)) warn(setting.describe('has no effect'))
      else setting.refuse('is not supported; remove it')
    }
  }
  const spec = resolveSpec(document.spec.value)
  return { apiVersion, kind, name, path, spec: isFields(spec) ? spec : {} }
}
