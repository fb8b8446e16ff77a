/**
 * The one reader of the JSON and YAML that users write; docs/reference/configuration/files.md has the rules.
 *
 *     bytes ─► decodeText ─► JSON or YAML parser ─► values with Literals ─► resolveLiterals
 */
import { parseJsonSource } from './json.ts'
import { isFields, resolveLiterals, type Literal } from './literal.ts'
import { Source, type Fields } from './source.ts'
import { badFile, readTextFile } from './text.ts'
import { parseYamlDocuments, parseYamlSource } from './yaml.ts'

/** The syntax of a file that users write. */
export type DataFormat = 'json' | 'yaml'

/** The content of a JSON or YAML file, with the position of each key. */
export interface DataFile {
  /**
   * The object that the file holds. Numbers whose spelling matters appear in it as `Literal`
   * objects.
   */
  readonly fields: Readonly<Fields>
  /** `FILE:LINE:COLUMN` of a key of `fields`, or of an object inside it. */
  readonly positionOf: (fields: object, key: string) => string
}

/** The result of {@link parseDataFile}, as the reader of settings sees it. */
export interface AnchoredDataFile extends DataFile {
  /**
   * The top-level YAML keys `x-…` that define an anchor or are empty. They are not in `fields`,
   * because they exist only so that other values can refer to them.
   */
  readonly anchorFields?: Readonly<Fields>
}

/** The format that the file name's extension indicates, if any. */
export function dataFormatOf(path: string): DataFormat | undefined {
  if (/\.jsonc?$/i.test(path)) return 'json'
  return /\.ya?ml$/i.test(path) ? 'yaml' : undefined
}

/** Reads a file that holds one object. @throws SETTEE_CONFIG_BAD_FILE with file, line and cause. */
export function readDataFile(path: string): DataFile {
  return parseDataFile(readTextFile(path), path)
}

/**
 * Reads a YAML file that holds any number of objects, separated by `---`.
 * @throws SETTEE_CONFIG_BAD_FILE with file, line and cause.
 */
export function readYamlDocuments(path: string): readonly DataFile[] {
  const source = new Source(readTextFile(path), path)
  const positionOf: DataFile['positionOf'] = (fields, key) => source.positionOf(fields, key)
  return parseYamlDocuments(source).map((fields) => ({ fields, positionOf }))
}

/**
 * Like {@link readDataFile}, for text that has been read.
 *
 * @param format by default the format that `path` indicates; otherwise JSON if the text begins like
 *   JSON, or else YAML.
 */
export function parseDataFile(
  text: string,
  path: string,
  format: DataFormat = dataFormatOf(path) ?? (/^\s*[{[/]/.test(text) ? 'json' : 'yaml'),
): DataFile {
  const source = new Source(text, path)
  const fenceAt = /^\s*(?=```)/.exec(source.text)?.[0].length
  if (fenceAt !== undefined)
    source.refuse(fenceAt, 'remove the Markdown fence (```) around the text')
  const fields = format === 'json' ? parseJsonSource(source) : parseYamlSource(source)
  // An empty file is refused, because it is more likely the result of a failed write than
  // intentional.
  if (fields === undefined) throw badFile(path, 'it is empty; write {} if that is intended')
  if (!isFields(fields)) {
    const expected = format === 'json' ? 'JSON object' : 'YAML mapping, such as key: value'
    throw badFile(path, `it must hold one ${expected}`)
  }
  const { anchorFields } = source
  const file: AnchoredDataFile = {
    fields,
    anchorFields,
    positionOf: (object, key) => source.positionOf(object, key),
  }
  return file
}

/**
 * A replacement for `JSON.parse` for text that a user has typed, such as the value of a flag. It
 * accepts comments and trailing commas, and refuses duplicate keys, deep nesting and numbers that
 * would be rounded.
 *
 * @param origin names the text in an error.
 * @param convert replaces the rule for numbers that JavaScript would print differently.
 * @throws SETTEE_CONFIG_BAD_FILE.
 */
export function parseExactJson(
  text: string,
  origin: string,
  convert?: (literal: Literal) => unknown,
): unknown {
  const value = parseJsonSource(new Source(text, origin))
  if (value === undefined) throw badFile(origin, 'this is not valid JSON: it is empty')
  return resolveLiterals(value, convert)
}
