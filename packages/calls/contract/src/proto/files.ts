/** Parses a .proto file and its imports with protobufjs, and adds the positions that it lacks. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { messageOf } from '@settee/kit/internal'
import protobuf, { type IParserResult, type ReflectionObject, type Root } from 'protobufjs'
import { badInput } from '../errors.ts'
import { readProtoText, withoutComments } from './source-text.ts'

/** These files only declare options, which a contract does not need. */
const optionFiles =
  /^(google\/protobuf\/\w+_features|google\/api\/(annotations|client|field_behavior|resource)|(buf\/)?validate\/validate|gogoproto\/gogo)\.proto$/

export class ProtoFiles {
  readonly root: Root = new protobuf.Root()
  readonly #folders: readonly string[]
  /** By the path as the user knows it. */
  readonly #files = new Map<string, { readonly text: string; packageName: string }>()
  readonly #realPaths = new Set<string>()

  /** @param includes the folders in which imports are searched before that of `path`. */
  constructor(path: string, includes: readonly string[]) {
    const missing = includes.find((folder) => !existsSync(folder))
    if (missing !== undefined) throw badInput(missing, 'this include folder does not exist')
    this.#folders = [...new Set([...includes, dirname(path), '.'])]
    this.#read(path)
  }

  /** The package of a declaration's file. */
  packageOf({ filename }: ReflectionObject): string {
    return this.#files.get(filename ?? '')?.packageName ?? 'google.protobuf'
  }

  /** Creates an error with the file and line of a declaration. */
  errorAt(declaration: ReflectionObject, problem: string): Error {
    const path = declaration.filename ?? declaration.parent?.filename ?? ''
    const text = withoutComments(this.#files.get(path)?.text ?? '')
    const offsetOf = (each: ReflectionObject | null): number => {
      if (!each?.filename) return 0
      const start = offsetOf(each.parent)
      const pattern =
        each instanceof protobuf.Field
          ? `\\b${each.name}\\s*=`
          : `\\b(message|enum|group|service|rpc)\\s+${each.name}\\b`
      return start + Math.max(0, text.slice(start).search(new RegExp(pattern)))
    }
    return badInput(`${path}:${lineAt(text, offsetOf(declaration))}`, problem)
  }

  #read(path: string): void {
    const text = readProtoText(path)
    const realPath = existsSync(path) ? realpathSync(path) : path
    if (this.#realPaths.has(realPath)) return
    this.#realPaths.add(realPath)
    const code = withoutComments(text)
    // protobufjs would drop such a declaration without an error.
    const reserved = code.search(/\b__proto__\s*[={]/)
    if (reserved >= 0) {
      throw badInput(`${path}:${lineAt(code, reserved)}`, 'the name __proto__ is not supported')
    }
    const { package: packageName = '', imports = [], weakImports = [] } = this.#parse(path, text)
    this.#files.set(path, { text, packageName })
    for (const name of [...imports, ...weakImports]) {
      if (this.#import(name) || weakImports.includes(name) || optionFiles.test(name)) continue
      throw badInput(
        `${path}:${lineAt(code, code.indexOf(name))}`,
        `the import "${name}" is in none of the folders ${this.#folders.join(', ')}; ` +
          'add its folder with --include',
      )
    }
  }

  /** Returns false if the file does not exist. */
  #import(name: string): boolean {
    const isWellKnown = name.startsWith('google/protobuf/')
    const builtIn = isWellKnown ? protobuf['common'].get(name) : null
    if (builtIn?.nested) {
      if (!this.#realPaths.has(name)) this.root.addJSON(builtIn.nested)
      this.#realPaths.add(name)
      return true
    }
    const library = isWellKnown ? [dirname(fileURLToPath(import.meta.resolve('protobufjs')))] : []
    const path = [...library, ...this.#folders].map((folder) => join(folder, name)).find(existsSync)
    if (path !== undefined) this.#read(path)
    return path !== undefined
  }

  #parse(path: string, text: string): IParserResult {
    try {
      return parse(path, text, this.root)
    } catch (error) {
      const message = messageOf(error)
      const [, problem, line] =
        /^(.*) \(line (\d+)\)$/s.exec(message.replace(`(${path}, `, '(')) ?? []
      if (problem === undefined) throw badInput(path + findLine(path, text, message), message)
      const lastLine = text.trimEnd().split('\n').length
      throw badInput(`${path}:${Math.min(Number(line), lastLine)}`, rewordSyntaxError(problem))
    }
  }
}

function parse(path: string, text: string, root: Root): IParserResult {
  Object.assign(protobuf.parse, { filename: path })
  // The parser wraps `optional id` in a oneof `_id`, which may also be the name of a field. It has
  // no option for that name, so the oneof is renamed as it is added.
  const { prototype } = protobuf.Type
  const add = Reflect.get(prototype, 'add')
  prototype.add = function (this: protobuf.Type, member: ReflectionObject) {
    if (member instanceof protobuf.OneOf && member.fieldsArray[0]?.getOption('proto3_optional'))
      member.name += ' (optional)'
    return add.call(this, member)
  }
  try {
    return protobuf.parse(text, root, { keepCase: true, alternateCommentMode: true })
  } finally {
    prototype.add = add
  }
}

function rewordSyntaxError(problem: string): string {
  if (/'null'/.test(problem)) return 'the file ends in the middle of a declaration'
  if (!/^illegal token '[\w.]+'$/.test(problem)) return problem
  return `${problem}; a file without syntax = "proto3" is proto2, whose fields need a label`
}

/** For an error without a position, finds the first line with which the file has that error. */
function findLine(path: string, text: string, message: string): string {
  const lines = text.split('\n')
  let [low, high] = [1, lines.length + 1]
  while (low < high) {
    const middle = (low + high) >> 1
    let hasError = false
    try {
      parse(path, lines.slice(0, middle).join('\n'), new protobuf.Root())
    } catch (error) {
      hasError = messageOf(error) === message
    }
    if (hasError) high = middle
    else low = middle + 1
  }
  return low > lines.length ? '' : `:${low}`
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, Math.max(0, offset)).split('\n').length
}
