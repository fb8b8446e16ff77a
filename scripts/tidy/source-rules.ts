/** Rules about source files: names, widths, pure cores, error codes. */
import { posix } from 'node:path'
import { codeFiles, isTestFile, packageFiles, type Problem, type Repository } from './repository.ts'
import { parseSource } from './source-text.ts'

/** Words that do not describe what a thing does. */
const bannedWords: readonly string[] = ['util', 'helper', 'common', 'misc']

/** Names chosen by others: graphile-worker, PostgreSQL's grammar and Envoy's configuration. */
const foreignIdentifiers: ReadonlySet<string> = new Set([
  'makeWorkerUtils',
  'CommonTableExpr',
  'common_tls_context',
])

/** File names that have capitals by convention. */
const conventionalNames: readonly RegExp[] = [
  // Helm prescribes these.
  /^(Chart\.yaml|NOTES\.txt|_[a-z]+\.tpl)$/,
  /^(README|CHANGELOG|CONTRIBUTING|ARCHITECTURE|SECURITY)(\.zh-CN)?\.md$/,
  /^(LICENSE|NOTICE|Dockerfile|Cargo\.toml|Cargo\.lock)$/,
  /^[A-Z][A-Za-z0-9]*\.java$/,
]

/** drizzle-kit chooses the names of these files. */
const drizzleMigration = /\/templates\/[^/]+\/drizzle\//

/** Java finds an extension under the name of its interface. */
const javaServiceFile = /\/resources\/META-INF\/services\//

const kebabCase = /^\.?[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+(-[a-z0-9]+)*)*$/

/** File and folder names are kebab-case and descriptive. */
export function checkFileNames(repository: Repository): Problem[] {
  const problems: Problem[] = []
  for (const path of repository.files) {
    if (path.includes('/fixtures/') || drizzleMigration.test(path) || javaServiceFile.test(path))
      continue
    for (const part of path.split('/')) {
      if (!kebabCase.test(part) && !conventionalNames.some((name) => name.test(part))) {
        problems.push(`${path}: ${part} must be kebab-case`)
      }
    }
    const word = bannedWordIn(path)
    if (word !== undefined)
      problems.push(`${path}: "${word}" is too vague; name what the file does`)
  }
  return problems
}

/** Identifiers contain no vague words. */
export function checkIdentifiers(repository: Repository): Problem[] {
  const problems: Problem[] = []
  for (const path of codeFiles(repository)) {
    const code = parseSource(repository, path).code
    for (const [index, line] of code.split('\n').entries()) {
      for (const [identifier] of line.matchAll(/[\p{L}_$#][\p{L}\p{N}_$]*/gu)) {
        const word = bannedWordIn(identifier)
        if (word === undefined || foreignIdentifiers.has(identifier)) continue
        problems.push(`${path}:${index + 1}: ${identifier} contains "${word}"; name what it does`)
      }
    }
  }
  return problems
}

const anyBannedWord = new RegExp(bannedWords.join('|'), 'i')

function bannedWordIn(name: string): string | undefined {
  if (!anyBannedWord.test(name)) return undefined
  const words = name
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .split(/[^a-z]+/)
  return bannedWords.find((banned) => words.includes(banned) || words.includes(`${banned}s`))
}

/** Matches code whose result depends on more than (state, input, now). */
const impure = new RegExp(
  [
    String.raw`\bDate\.now\b|\bnew Date\(\s*\)|\bMath\.random\b|\b(performance|process|crypto)\b`,
    String.raw`\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b`,
    String.raw`\b(systemClock|systemRandom|sleep|currentContext|runWithContext)\b`,
  ].join('|'),
)

const pureEntries: ReadonlySet<string> = new Set([
  '@settee/durable/internal/core',
  '@settee/durable/internal/text',
  '@settee/kit/internal',
  '@settee/kit/internal/fields',
  '@settee/kit/internal/token-bucket',
  '@settee/kit/internal/messages',
])

/**
 * Files in a `core/` of `src/` are pure: at run time they load only kit and files that are pure as well,
 * and they name no clock, timer or randomness. Types may come from anywhere below.
 */
export function checkPureCores(repository: Repository): Problem[] {
  const problems: Problem[] = []
  const waiting = codeFiles(repository).filter(
    (path) => /\/src\/(.+\/)?core\//.test(path) && !isTestFile(path),
  )
  const seen = new Set(waiting)
  for (let path = waiting.shift(); path !== undefined; path = waiting.shift()) {
    const { code, imports } = parseSource(repository, path)
    const use = impure.exec(code)
    if (use !== null) problems.push(`${path} uses ${use[0]}: take it as an argument`)
    for (const { specifier, isTypeOnly } of imports) {
      if (isTypeOnly || pureEntries.has(specifier)) continue
      const target = posix.join(posix.dirname(path), specifier)
      if (specifier.startsWith('.') && repository.files.includes(target)) {
        if (!seen.has(target)) waiting.push(target)
        seen.add(target)
      } else {
        problems.push(`${path} imports ${specifier}: a pure core loads only kit and pure files`)
      }
    }
  }
  return problems
}

/** An error code is declared once in the whole product. */
export function checkErrorCodes(repository: Repository): Problem[] {
  const owners = new Map<string, string>()
  const problems: Problem[] = []
  for (const path of packageFiles(repository)) {
    if (isTestFile(path)) continue
    const code = parseSource(repository, path).codeAndStrings
    for (const [, name] of code.matchAll(/^\s*(SETTEE_[A-Z0-9_]+):\s*\{/gm)) {
      const owner = owners.get(name!)
      if (owner !== undefined) problems.push(`${path} declares ${name}, as ${owner} does`)
      owners.set(name!, path)
    }
  }
  return problems
}

/** The published code of every package except the driver layer, and sharding's routed connections. */
const driverUsers = /^packages\/[^/]+\/(?!drivers\/|dbproxy\/src\/routed\/)[^/]+\/src\//

/** Members of Zod, Express and Node's sockets, which are not database drivers. */
const foreignMembers: ReadonlySet<string> = new Set(['_zod', '_router', '_parent'])

/** Drivers mark private members with an underscore; a new release may change any of them. */
export function checkPrivateMembers(repository: Repository): Problem[] {
  return packageFiles(repository)
    .filter((path) => driverUsers.test(path) && !isTestFile(path))
    .flatMap((path) => {
      const code = parseSource(repository, path).code
      const name = code
        .match(/(?<=[\w)\]?!]\.)_[a-z]\w*/g)
        ?.find((member) => !foreignMembers.has(member))
      return name === undefined
        ? []
        : `${path} uses the private member ${name}: do that in packages/platform/drivers`
    })
}

/** The published code of every package except kit. */
const meterUsers = /^packages\/[^/]+\/(?!kit\/)[^/]+\/src\//

/** Matches a call of a method of `Meter`, unless it only forwards its `name` and `options`. */
const meterCall = /\.(counter|gauge|histogram)\((?!name, options\b)/g

/** Metrics are bound through a `defineMetrics` table, so that their reference is complete. */
export function checkMetricTables(repository: Repository): Problem[] {
  return packageFiles(repository)
    .filter((path) => meterUsers.test(path) && !isTestFile(path))
    .flatMap((path) => {
      const code = parseSource(repository, path).code
      const problems = [...code.matchAll(meterCall)].map(
        ([, method]) => `${path} calls meter.${method} directly: use the table in src/metrics.ts`,
      )
      if (
        /\bdefineMetrics\(/.test(code) &&
        !/^packages(\/[^/]+){2}\/src\/metrics\.ts$/.test(path)
      ) {
        problems.push(`${path} defines metrics: move the table to src/metrics.ts`)
      }
      return problems
    })
}
