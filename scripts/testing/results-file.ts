/** The file of `--results`, from which `.ci/run` learns how each test file has ended. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'

export interface FileRecord {
  readonly file: string
  readonly passed: number
  readonly failed: number
  readonly skipped: number
  readonly durationMs: number
  /** Present if the runner was stopped while the file ran. */
  readonly isStopped?: true
}

/** A later record of a file replaces an earlier one. */
export function appendFileRecords(path: string, records: readonly FileRecord[]): void {
  const keys = ['file', 'passed', 'failed', 'skipped', 'durationMs', 'isStopped']
  appendFileSync(path, records.map((record) => `${JSON.stringify(record, keys)}\n`).join(''))
}

/** Omits a last line that is still being written. */
export function readFileRecords(path: string): Map<string, FileRecord> {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
  const records = lines.map((line) => JSON.parse(line) as FileRecord)
  return new Map(records.map((record) => [record.file, record]))
}
