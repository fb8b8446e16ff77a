/** Tails an attempt's log on its executor, for the console and to detect the attempt's progress. */
import { describeEntry, type Clock } from '@settee/kit/internal'
import type { WorkerApi } from '../../protocol/worker-api.ts'
import { post, type Peer } from '../http.ts'
import { readLogPage } from '../messages.ts'
import type { SentRun } from './executor-store.ts'

interface Endpoints {
  readonly peer: Peer
  readonly api: WorkerApi
}

/** pyxxl returns this many lines per request. The Java executor returns all lines. */
const pageLength = 1000
const maxPages = 20

export class LogTail {
  /**
   * The log of a Java executor never proves a success, because it also shows the code 200 for a
   * handler that was killed and then returned.
   */
  progress: 'unknown' | 'begun' | 'ended' | 'succeeded' = 'unknown'
  readonly #endpoints: Endpoints
  readonly #clock: Clock
  readonly #start: SentRun
  #reading = Promise.resolve(true)
  #readCount = 0
  #reportedCount = 0

  constructor(endpoints: Endpoints, clock: Clock, start: SentRun) {
    this.#endpoints = endpoints
    this.#clock = clock
    this.#start = start
  }

  /** Resolves with whether the log was read to its end. */
  read(): Promise<boolean> {
    return (this.#reading = this.#reading.then(() => this.#readPages()).catch(() => false))
  }

  async #readPages(): Promise<boolean> {
    const { token: logId, startedAt } = this.#start
    for (let page = 0; page < maxPages; page++) {
      const fromLineNum = this.#readCount + 1
      const request = { logId, logDateTim: startedAt, logDateTime: startedAt, fromLineNum }
      const { toLineNum, logContent } = readLogPage(
        (await post(this.#endpoints.peer, 'log', request)).value,
      )
      if (logContent === '') return true
      // This is how Java and pyxxl report a missing log file.
      if (toLineNum < fromLineNum || logContent === 'No such logid logs.') return false
      this.#readCount = toLineNum
      this.#updateProgress(logContent)
      await this.#reportLines(logContent)
      if (toLineNum - fromLineNum + 1 < pageLength) return true
    }
    return false
  }

  #updateProgress(content: string): void {
    const hasLine = (prefix: string) =>
      new RegExp(`${prefix} jobId=\\d+ logId=${this.#start.token}\\b`).test(content)
    if (this.progress === 'succeeded' || hasLine('Job finished')) this.progress = 'succeeded'
    else if (this.progress === 'ended' || content.includes('xxl-job job execute end'))
      this.progress = 'ended'
    else if (content.includes('xxl-job job execute start') || hasLine('Start job'))
      this.progress = 'begun'
  }

  async #reportLines(content: string): Promise<void> {
    const at = Math.floor(this.#clock.now())
    const texts = content.trimEnd().replaceAll('<br>', ' ').split(/\r?\n/)
    const lines = texts
      .slice(-pageLength)
      .map((text) => ({ at, text: describeEntry(text, undefined).message }))
    const linesBefore = (this.#reportedCount += texts.length) - lines.length
    const note = { token: this.#start.token, traceId: '', done: 0, total: 0, linesBefore, lines }
    await this.#endpoints.api.report({ notes: [note], outcomes: [] })
  }
}
