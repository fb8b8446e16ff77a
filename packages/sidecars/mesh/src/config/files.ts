/** The files that a configuration names: certificates, keys and filter modules. */
import { existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { messageOf } from '@settee/kit/internal'
import { decodePem, readPemFile } from '@settee/kit/internal/pem'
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
      const isText = written.includes('-----BEGIN ')
      // A key without its first line would otherwise appear in the error as a path.
      if (!isText && /\n|^[\w+/=]{100}/.test(written))
        field.refuse('is neither a path nor PEM text')
      if (!isText) onPath(resolve(dir, written))
      try {
        return isText ? decodePem(written, 'its text') : readPemFile(resolve(dir, written))
      } catch (error) {
        return field.refuse(`is unusable: ${messageOf(error)}`)
      }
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
