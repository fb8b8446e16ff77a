/** Opens connections for phase two with the newest credentials of a login that the server accepts. */
import type { MysqlSource } from './session.ts'
import { errnoOf } from './server-errors.ts'

export interface RotatingSource extends MysqlSource {
  /** Adds a newer pool or connection of the same login. Its password may be wrong. */
  add(source: MysqlSource): void
}

/** The number of sources to keep, besides the one that has last connected. */
const maxRecentSources = 8
const accessDeniedErrno = 1045

export function createRotatingSource(first: MysqlSource): RotatingSource {
  let lastGood = first
  let recent: readonly MysqlSource[] = []
  return {
    address: first.address,
    isAlone: first.isAlone,
    add: (source) => void (recent = [source, ...recent].slice(0, maxRecentSources)),
    async connect() {
      let firstError: unknown
      for (const source of new Set([...recent, lastGood])) {
        try {
          const session = await source.connect()
          lastGood = source
          return session
        } catch (error) {
          firstError ??= error
          // Repeating a wrong password could lock the account.
          if (errnoOf(error) === accessDeniedErrno) recent = recent.filter((one) => one !== source)
        }
      }
      throw firstError
    },
  }
}
