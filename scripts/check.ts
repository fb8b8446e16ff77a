/**
 * `npm run check [-- PATH...]`: runs all static checks. It prints one line for each check, and
 * below a failed one the problems and the remedy. With paths, only those are linted; all other
 * checks cover the whole repository.
 */
import './answer-help.ts'
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { checkEntries } from './pack/entries.ts'
import { findTestFiles } from './testing/tiers.ts'
import { checkDocComments, checkEntryImports, checkEntryPoints } from './tidy/api-rules.ts'
import {
  checkLinks,
  checkMachinePaths,
  checkPagePaths,
  checkTranslations,
} from './tidy/document-rules.ts'
import { checkGroups } from './tidy/group-rules.ts'
import {
  checkDependencies,
  checkExports,
  checkReadmes,
  checkRelativeImports,
} from './tidy/package-rules.ts'
import { openRepository, type Repository, type Rule } from './tidy/repository.ts'
import {
  checkErrorCodes,
  checkFileNames,
  checkIdentifiers,
  checkMetricTables,
  checkPrivateMembers,
  checkPureCores,
} from './tidy/source-rules.ts'
import { checkLicenses, checkRegistry } from './tidy/supply-rules.ts'
import { checkTestFixtures, checkTestImports } from './tidy/test-rules.ts'
import { checkErrorTexts, checkFileReaders, checkTerminalWriters } from './tidy/text-rules.ts'
import { rootDirectory, sourceEnvironment, toolCommand } from './tool.ts'

interface Step {
  readonly name: string
  /** What to do when it fails. */
  readonly remedy: string
  /** Returns the problems; empty if there are none. */
  readonly run: () => string
}

const lintedPaths = process.argv.length > 2 ? process.argv.slice(2) : ['.']
const webProject = 'packages/product/console/tsconfig.web.json'
const repository = openRepository(rootDirectory)

const steps: readonly Step[] = [
  {
    name: 'format',
    remedy: 'run `npm run format`',
    run: () => runTool(toolCommand('oxfmt'), ['--check', '.']),
  },
  {
    name: 'lint',
    remedy: 'change the code; rules and limits are in .oxlintrc.json',
    run: () => runTool(toolCommand('oxlint'), ['--type-aware', '--deny-warnings', ...lintedPaths]),
  },
  {
    name: 'types',
    remedy: 'change the code; options are in tsconfig.base.json',
    run: () => checkTypes('tsconfig.check.json'),
  },
  ...(existsSync(join(rootDirectory, webProject))
    ? [
        {
          name: 'types of the console',
          remedy: `change the code; options are in ${webProject}`,
          run: () => checkTypes(webProject),
        },
      ]
    : []),
  tidy('groups', 'see ARCHITECTURE.md#groups', checkGroups),
  tidy('dependencies', 'package.json lists exactly what the code imports', checkDependencies),
  tidy('test imports', 'make it a devDependency of the package', checkTestImports),
  tidy('test fixtures', 'see tools/test-support/README.md', checkTestFixtures),
  tidy('relative imports', 'relative imports stay within a package', checkRelativeImports),
  tidy('exports', 'every entry needs its source file and its built names', checkExports),
  tidy('entries', 'run `npm run entries`, then `npm install`', checkEntries),
  tidy('entry points', 'see CONTRIBUTING.md#the-public-api', checkEntryPoints),
  tidy('doc comments', 'tell users what the export is for', checkDocComments),
  tidy('internal imports', 'see CONTRIBUTING.md#the-public-api', checkEntryImports),
  tidy('readmes', 'every package has a README.md', checkReadmes),
  tidy('file names', 'kebab-case, and a word that says what is inside', checkFileNames),
  tidy('test files', 'move it, or add its folder in scripts/testing/tiers.ts', checkTestsAreFound),
  tidy('identifiers', 'use a word that describes the thing', checkIdentifiers),
  tidy('private members', 'only @settee/drivers uses those of a driver', checkPrivateMembers),
  tidy('pure cores', 'src/core/ is (state, input, now) -> state and effects', checkPureCores),
  tidy('metrics', 'declare each metric with defineMetrics in src/metrics.ts', checkMetricTables),
  tidy('error codes', 'give each error a code of its own', checkErrorCodes),
  tidy(
    'file readers',
    'see docs/reference/configuration/files.md; text-rules.ts describes the exceptions',
    checkFileReaders,
  ),
  tidy('terminal output', "users' text must not control a terminal", checkTerminalWriters),
  tidy('error texts', "a statement's values must not reach logs or incidents", checkErrorTexts),
  tidy('links', 'change the link or the heading', checkLinks),
  tidy('page paths', 'change the path, or leave a page that points to the new one', checkPagePaths),
  tidy('translations', 'a translation has the headings of its original', checkTranslations),
  {
    name: 'reference',
    remedy: 'run `npm run docs:reference`',
    run: () => runTool([process.execPath], ['scripts/docs/write-reference.ts', '--check']),
  },
  tidy('machine paths', 'use a relative path or a temporary folder', checkMachinePaths),
  tidy('registry', 'the lock must install from any registry', checkRegistry),
  {
    name: 'dead code',
    remedy: 'remove it, or name its entry in knip.json',
    run: () => runTool(toolCommand('knip'), ['--no-progress', '--no-config-hints']),
  },
  tidy('licences', 'the list is in scripts/tidy/supply-rules.ts', checkLicenses),
]

const failures = steps.filter((step) => !runStep(step))
console.log(
  failures.length === 0
    ? `\nall ${steps.length} checks passed`
    : `\n${failures.length} of ${steps.length} checks failed: ` +
        failures.map(({ name }) => name).join(', '),
)
process.exitCode = failures.length === 0 ? 0 : 1

function runStep({ name, remedy, run }: Step): boolean {
  const startMs = performance.now()
  const wrong = run()
  const seconds = ((performance.now() - startMs) / 1000).toFixed(2).padStart(6)
  console.log(`${wrong === '' ? 'ok  ' : 'FAIL'} ${seconds} s  ${name}`)
  if (wrong !== '') console.log(`${wrong.replaceAll(/^/gm, '       ')}\n       -> ${remedy}`)
  return wrong === ''
}

function tidy(name: string, remedy: string, rule: Rule): Step {
  return { name, remedy, run: () => rule(repository).join('\n') }
}

/** The tests of a project template run in the project that is made from it. */
function checkTestsAreFound({ files }: Repository): string[] {
  const found = new Set(findTestFiles())
  return files
    .filter((file) => /\.test\.tsx?$/.test(file) && !/\/(templates|fixtures)\//.test(file))
    .filter((file) => !found.has(file))
    .map((file) => `no tier runs ${file}`)
}

/** Each checker resolves the shared types again, so more than two cost more than they save. */
function checkTypes(project: string): string {
  return runTool(toolCommand('tsc', 'typescript'), ['-p', project, '--noEmit', '--checkers', '2'])
}

function runTool([command, ...first]: readonly [string, ...string[]], rest: string[]): string {
  const result = spawnSync(command, [...first, ...rest], {
    cwd: rootDirectory,
    // The compiler and the type-aware linter are Go programs, which then collect garbage less often.
    env: { GOGC: '250', ...sourceEnvironment() },
    encoding: 'utf8',
    maxBuffer: 64 * 2 ** 20,
  })
  if (result.error !== undefined) return result.error.message
  if (result.status === 0) return ''
  return `${result.stdout}${result.stderr}`.trim() || `ended with ${result.status}`
}
