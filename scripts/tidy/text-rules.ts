/** Rules about users' text: kit reads it from files, takes it from errors, and makes it printable. */
import { isTestFile, packageFiles, type Problem, type Repository } from './repository.ts'
import { parseSource } from './source-text.ts'

/** A file with this comment decodes only files that Settee, npm or the kernel has written. */
const ownFilesMarker = '// tidy: decodes its own files'
/** The code of stored formats and of the console's build is exempt too. */
const storageCode = /^packages\/[^/]+\/(console|journal)\/|\/(backup|replication)[./]/

/** Files that write only fixed prompts. */
const promptWriters: ReadonlySet<string> = new Set([
  'packages/product/settee/src/commands/apply.ts',
])

interface OwnReader {
  readonly pattern: RegExp
  /** Continues a sentence that begins with the path. */
  readonly problem: string
  /** The files that may match. */
  readonly exempt?: RegExp
  /** Whether to search regular expressions and comments too. */
  readonly isRaw?: boolean
}

/** The signs that a file reads users' input itself, and so by other rules than docs/reference/configuration/files.md. */
const ownReaders: readonly OwnReader[] = [
  {
    // Node's own decoding replaces invalid bytes without notice, and keeps a byte order mark.
    pattern: /(?<!#|decode(?:Text|Pem)\((?:await )?)\b(?:readFile|readFileSync|createReadStream)\(/,
    problem: 'decodes a file itself: use readTextFile, readDataFile or readPemFile of kit',
    // Binary files: classes, WebAssembly, and what Settee has stored.
    exempt:
      /\/(class-path|wasm)\/|\/(filter-module|hosted-function|recent-bodies|read-group|commit-watermark|process-group|raft\/folder)\.ts$/,
  },
  {
    pattern:
      /\b[eE]nv(?:\??\.)?\[[^\]\n]+\](?! =)|\bprocess\.env\.\w+\b(?! =)|\{(?![^{}]*\.\.\.)[^{}]*\} = process\.env/,
    problem: 'reads a variable itself: use a setting, or readVariable of kit',
    // They pass PATH on to a child process.
    exempt: /\/(dev\/environment|application\/child)\.ts$/,
  },
  {
    pattern:
      /from '(?:yaml|js-yaml|jsonc-parser|json5)'|JSON\.parse\((?:readTextFile|decodeText)\(/,
    problem: 'parses JSON or YAML itself: use readDataFile or parseExactJson of kit',
    // A header of Triple, and a file that Raft has written.
    exempt: /\/(grpc\/triple|storage\/identity-file)\.ts$/,
  },
  {
    pattern:
      /\b(?:X509Certificate|createPrivateKey)\((?![\w.]+\.raw\)|der\(|\{ key, format: 'der')/,
    problem: 'parses PEM itself: use parseCertificates or parsePrivateKey of kit',
  },
  {
    pattern: /\[smhdw?\]|\bms\|s\b|\b[KM]i?B\||\[KMG|\b(?:KiB|ms): (?:1|2 \*\*)/,
    problem: 'parses a duration or a size itself: use parseDuration, parseSetting or Field of kit',
    isRaw: true,
    // Dapr's API has its own grammar, with ISO 8601.
    exempt: /\/(settings\/units|runtime\/src\/protocol\/times)\.ts$/,
  },
]

export function checkFileReaders(repository: Repository): Problem[] {
  return productCode(repository)
    .filter(([path]) => !path.startsWith('packages/base/kit/src/files/'))
    .flatMap(([path, code]) => {
      const text = repository.read(path)!
      const readsOwnFiles = storageCode.test(path) || text.includes(ownFilesMarker)
      return ownReaders
        .slice(readsOwnFiles ? 1 : 0)
        .filter(
          ({ pattern, exempt, isRaw }) => !exempt?.test(path) && pattern.test(isRaw ? text : code),
        )
        .map(({ problem }) => `${path} ${problem}`)
    })
}

/** A file that writes to the terminal must use `printable`. */
export function checkTerminalWriters(repository: Repository): Problem[] {
  return productCode(repository)
    .filter(([path]) => !promptWriters.has(path) && !path.startsWith('packages/product/console/'))
    .filter(([, code]) => /\bstd(out|err)\.write\((?!'')|\bconsole\.(log|warn|error)\(/.test(code))
    .filter(([path]) => !/\bprintable\(/.test(repository.read(path)!))
    .map(([path]) => `${path} writes to the terminal itself: pass the text through printable`)
}

/** The line after this comment reads an error that cannot come from users' code or a driver. */
const ownErrorMarker = "// tidy: an error of Settee's own code"
/** The ways to get text from a value of the type `unknown`. */
const rawErrorText =
  /as Error\)\??\.(message|stack)\b|instanceof Error \? \w+\.(message|stack)\b|\b(String|inspect|stringify)\((error|cause|thrown)[,)]/

/** The message, stack and properties of a driver's or an ORM's error contain a statement's values. */
export function checkErrorTexts(repository: Repository): Problem[] {
  return productCode(repository)
    .filter(([path]) => path !== 'packages/base/kit/src/errors.ts')
    .flatMap(([path]) => {
      const lines = repository.read(path)!.split('\n')
      return lines.flatMap((line, at) =>
        rawErrorText.test(line) && !lines[at - 1]?.includes(ownErrorMarker)
          ? `${path}:${at + 1} turns an error into text itself: use describeError or messageOf of kit`
          : [],
      )
    })
}

function productCode(repository: Repository): (readonly [path: string, code: string])[] {
  return packageFiles(repository)
    .filter((path) => /^packages(\/[^/]+){2}\/src\//.test(path))
    .filter((path) => !isTestFile(path))
    .map((path) => [path, parseSource(repository, path).codeAndStrings])
}
