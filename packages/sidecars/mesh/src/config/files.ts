/** The files that a configuration names: certificates, keys and filter modules. */
import { existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { messageOf, readTextFile } from '@settee/kit/internal'
import type { Field } from './field.ts'

export interface Files {
  /** Returns the PEM text that the field names or contains. */
  pem(field: Field): string
  /** Returns the absolute path of a module. */
  module(field: Field): string
  /** Returns the absolute path of an access log. @param path replaces the field's text. */
  logFile?(field: Field, path?: string): string
}

/** Leaves all paths as they are written. */
export const unresolvedFiles: Files = {
  pem: (field) => field.nonEmptyText(),
  module: (field) => field.nonEmptyText(),
  logFile: (field, path = field.nonEmptyText()) => path,
}

/** @param onPath is told of each file before it is read. */
export function filesIn(dir: string, onPath: (path: string) => void = () => {}): Files {
  return {
    pem(field: Field) {
      const written = field.nonEmptyText()
      if (written.includes('-----BEGIN ')) return written
      // A key without its first line would otherwise appear in the error as a path.
      if (/\n|^[\w+/=]{100}/.test(written)) field.refuse('is neither a path nor PEM text')
      const path = resolve(dir, written)
      onPath(path)
      let text: string
      try {
        text = readTextFile(path)
      } catch (error) {
        field.refuse(`is unusable: ${messageOf(error)}`)
      }
      const beginCount = text.split('-----BEGIN ').length - 1
      // OpenSSL would ignore the unfinished last certificate of a chain.
      if (beginCount > 0 && beginCount === text.match(/-----END [^-\n]+-----/g)?.length) return text
      return field.refuse(`is unusable: ${path} is not a complete PEM file`)
    },
    logFile: (field, path = field.nonEmptyText()) => resolve(dir, path),
    module(field) {
      const path = resolve(dir, field.nonEmptyText())
      onPath(path)
      if (existsSync(path) && statSync(path).isFile()) return path
      return field.refuse(`names ${path}, which is not a file`)
    },
  }
}
