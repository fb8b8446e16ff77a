/** The reference of error codes, read from the tables that packages pass to `defineErrors`. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseSync, Visitor, type Expression, type ObjectExpression } from 'oxc-parser'
import { rootDirectory } from '../pages.ts'
import { code, prose, renderPage, renderTable } from './markdown.ts'

export function renderErrors(): string {
  const files = globSync('packages/*/*/src/**/*.ts', { cwd: rootDirectory })
    .filter((path) => !path.endsWith('.test.ts'))
    .toSorted()
  const sections = [...Map.groupBy(files, (path) => path.split(/[/\\]/)[2]!)].flatMap(
    ([name, paths]) => {
      const table = renderTable(
        ['Code', 'Retryable', 'Meaning'],
        paths.flatMap(readRows).toSorted(([a], [b]) => (a! < b! ? -1 : 1)),
      )
      return table === '' ? [] : [`## ${name}`, table]
    },
  )
  return renderPage(
    'Error codes',
    'Every error of Settee has a `code`, which never changes, and a `message`, whose wording may change. Check the code with `isSetteeError(error, code)`. The HTTP API returns both as `error.code` and `error.message`.',
    'An error is marked as retryable if the same call may succeed later. That does not mean that the failed call had no effect; see [Guarantees](../concepts/guarantees.md). For causes and remedies, see [Troubleshooting](../operations/troubleshooting.md).',
    ...sections,
  )
}

function readRows(path: string): string[][] {
  const source = readFileSync(join(rootDirectory, path), 'utf8')
  const rows: string[][] = []
  if (!/SETTEE_\w+: \{/.test(source)) return rows
  new Visitor({
    Property({ key, value }) {
      if (key.type !== 'Identifier' || !key.name.startsWith('SETTEE_')) return
      if (value.type !== 'ObjectExpression') return
      const [retryable, summary] = ['retryable', 'summary'].map((name) =>
        readField(path, value, name),
      )
      rows.push([code(key.name), retryable === 'true' ? 'yes' : '', prose(summary!)])
    },
  }).visit(parseSync(path, source).program)
  return rows
}

function readField(path: string, { properties }: ObjectExpression, name: string): string {
  const evaluate = (node: Expression | undefined): string => {
    if (node?.type === 'Literal') return String(node.value)
    if (node?.type === 'BinaryExpression' && node.operator === '+') {
      return evaluate(node.left) + evaluate(node.right)
    }
    throw new Error(`${path}: "${name}" of each error code must be a literal`)
  }
  const field = properties.find((one) => 'key' in one && 'name' in one.key && one.key.name === name)
  return evaluate(field?.type === 'Property' ? field.value : undefined)
}
