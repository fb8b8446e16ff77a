/** The output of an application or its runtime: the console, a file in `.dapr/logs`, or both. */
import { mkdirSync, openSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { print, printError } from '@settee/boot/internal/cli'
import { messageOf } from '@settee/kit/internal'
import type { LogDestination, RunFileApp } from './read.ts'

/** A longer line is written in pieces. */
const maxLineLength = 65_536
/** A line without a line break is written after this time. */
const partialLineMs = 250
const recentLineCount = 10

export function logFolderOf({ folder }: RunFileApp): string {
  return join(folder, '.dapr', 'logs')
}

export class Log {
  /** The last lines that the console has not shown. */
  readonly hiddenLines: string[] = []
  #file: number | undefined
  #hasConsole: boolean

  /** @param kind is part of the file's name. */
  constructor(app: RunFileApp, kind: 'app' | 'daprd', destination: LogDestination) {
    this.#hasConsole = destination !== 'file'
    if (destination === 'console') return
    const time = new Date().toISOString().replaceAll(/\D/g, '').slice(0, 14)
    const path = join(logFolderOf(app), `${app.appId}_${kind}_${time}.log`)
    try {
      mkdirSync(dirname(path), { recursive: true })
      this.#file = openSync(path, 'a')
    } catch (error) {
      this.#useConsole(error)
    }
  }

  write(lines: readonly string[]): void {
    if (lines.length === 0) return
    const text = lines.join('\n')
    try {
      if (this.#file !== undefined) writeSync(this.#file, `${text}\n`)
    } catch (error) {
      this.#useConsole(error)
    }
    // Colour codes would be shown as escaped text.
    if (this.#hasConsole) return print(stripVTControlCharacters(text))
    this.hiddenLines.push(...lines.slice(-recentLineCount))
    this.hiddenLines.splice(0, this.hiddenLines.length - recentLineCount)
  }

  /** Writes the lines of `source`, and resolves when it closes. */
  copy(source: Readable, prefix = ''): Promise<void> {
    let partialLine = ''
    let timer: NodeJS.Timeout | undefined
    const flush = (): void => {
      if (partialLine !== '') this.write([prefix + partialLine])
      partialLine = ''
    }
    source.setEncoding('utf8').on('data', (text: string) => {
      const lines = (partialLine + text).split(/\r?\n/)
      partialLine = lines.at(-1)!.length > maxLineLength ? '' : lines.pop()!
      this.write(lines.map((line) => prefix + line))
      clearTimeout(timer)
      if (partialLine !== '') timer = setTimeout(flush, partialLineMs)
    })
    return new Promise((resolve) => {
      source.on('error', () => {}).on('close', () => resolve(flush()))
    })
  }

  #useConsole(error: unknown): void {
    printError(`a log goes to the console, because its file fails: ${messageOf(error)}`)
    this.#file = undefined
    this.#hasConsole = true
  }
}
