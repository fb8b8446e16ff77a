/**
 * Type-checks the TypeScript blocks of the manual against the sources, and runs those that are tests.
 *
 * Each block is a module. A block whose first line is a comment such as `// src/stock.ts` has that
 * file name, so the other blocks of its page can import it.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { rootDirectory, type CodeBlock } from './pages.ts'

const compilerOptions = {
  noEmit: true,
  strict: true,
  // The imported sources are checked too, and they need these three options of tsconfig.base.json.
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  lib: ['ES2025', 'ESNext.Collection', 'ESNext.Disposable', 'DOM'],
  skipLibCheck: true,
  target: 'ESNext',
  module: 'NodeNext',
  jsx: 'react-jsx',
  experimentalDecorators: true,
  types: ['node'],
  allowImportingTsExtensions: true,
  customConditions: ['@settee/source'],
}

/** Returns one line for each type error and each failed test, with the page and line. */
export function checkTypeScriptBlocks(blocks: readonly CodeBlock[]): string[] {
  if (blocks.length === 0) return []
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'settee-docs-'))
  const project = join(temporary.path, 'project')
  const files = new Map(blocks.map((block) => [fileNameOf(block), block]))
  if (files.size < blocks.length) return ['two blocks of one page have the same file name']
  for (const [file, { context, code }] of files) {
    mkdirSync(dirname(join(project, file)), { recursive: true })
    writeFileSync(join(project, file), `${context}\n${code}\nexport {}\n`)
  }
  // An import is looked up in the repository's packages first, and then among the ORMs.
  symlinkSync(join(rootDirectory, 'node_modules'), join(project, 'node_modules'), 'junction')
  const orms = join(rootDirectory, 'interop', 'orms', 'node_modules')
  symlinkSync(orms, join(temporary.path, 'node_modules'), 'junction')
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  const config = { compilerOptions, files: [...files.keys()] }
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
  return [...findTypeErrors(project, files), ...runTests(project, files)]
}

function fileNameOf({ page, line, language, code }: CodeBlock): string {
  const name = /^\/\/ ([\w./-]+\.tsx?)\n/.exec(code)?.[1] ?? `line-${line}.${language}`
  return `${page.replaceAll(/[/.]/g, '-')}/${name}`
}

function findTypeErrors(project: string, files: ReadonlyMap<string, CodeBlock>): string[] {
  const compiler = join(rootDirectory, 'node_modules', 'typescript', 'bin', 'tsc')
  const { status, output } = runNode(project, [compiler, '--pretty', 'false'])
  const errors = output.split('\n').flatMap((text) => {
    const [, file = '', line, message] = /^(\S+)\((\d+),\d+\): (.*)/.exec(text) ?? []
    const block = files.get(file)
    if (block === undefined) return text.includes('error TS') ? text : []
    const lineInBlock = Number(line) - block.context.split('\n').length
    return `${block.page}:${block.line + Math.max(lineInBlock, 0)}: ${message}`
  })
  return status !== 0 && errors.length === 0 ? [`the compiler failed: ${output}`] : errors
}

function runTests(project: string, files: ReadonlyMap<string, CodeBlock>): string[] {
  return [...files]
    .filter(([file]) => file.endsWith('.test.ts'))
    .flatMap(([file, { page, line }]) => {
      const { status, output } = runNode(project, ['--conditions=@settee/source', file])
      return status === 0 ? [] : `${page}:${line}: the test failed:\n${output}`
    })
}

function runNode(cwd: string, args: readonly string[]): { status: number | null; output: string } {
  const options = { cwd, encoding: 'utf8', timeout: 300_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
  return { status, output: stdout + stderr }
}
