/** `settee schema`: prints the schema of a kind of file, as JSON Schema or in KCL. */
import { print, printJson, usageError } from '@settee/boot/internal/cli'
import { configJsonSchema } from '@settee/kit/internal'
import { createControlPlane } from '@settee/server/internal'
import { kinds } from '../schemas/kinds.ts'

export async function printSchema(argv: readonly string[]): Promise<void> {
  if (argv.length === 0) return printJson(configJsonSchema(createControlPlane().settings))
  const [kindName = '', ...rest] = argv.filter((argument) => argument !== '--kcl')
  const kind = kinds.get(kindName)
  if (kind === undefined || rest.length > 0)
    throw usageError(`usage: settee schema [${[...kinds.keys()].join('|')} [--kcl]]`)
  const [name, load] = kind
  if (!argv.includes('--kcl')) return printJson(await load())
  print((await import('../schemas/kcl.ts')).writeKcl(name, await load()))
}
