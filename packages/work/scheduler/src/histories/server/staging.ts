/** Writes the commands of core/staging.ts, and removes the staged texts that have expired. */
import type { Content } from '../../core/commands.ts'
import { stageKeyOf } from '../core/staging.ts'
import { jobError } from '../../errors.ts'
import { checkId } from '../../protocol/call.ts'
import type { StoredSignal } from '../../protocol/durable.ts'
import { checkLargeText, type HistoryAdmission } from './admission.ts'
import type { SchedulerCore } from '../../server/scheduler-core.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'writer' | 'now'>

/** A temporary text that is not consumed in this time was left by a process that has ended. */
const lifetimeMs = 600_000
/** In characters. */
const pageLength = 2 ** 18

export class HistoryStaging {
  readonly #scheduler: Dependencies
  readonly #admission: HistoryAdmission
  #keyCount = 0

  constructor(scheduler: Dependencies, admission: HistoryAdmission) {
    this.#scheduler = scheduler
    this.#admission = admission
  }

  /** Throws SETTEE_JOB_FULL, _TOO_LARGE, _REFUSED, and _CONFLICT if the id was unstaged. */
  async stage(job: string, stageId: string, text: string, isTemporary = false): Promise<void> {
    const { state, writer, now } = this.#scheduler
    checkId(stageId)
    checkId(job)
    checkLargeText('a staged text', text)
    const stageKey = stageKeyOf(job, stageId)
    const sizeBytes = Buffer.byteLength(text)
    const findShortage = (): string =>
      state.histories?.staged.has(stageKey)
        ? ''
        : this.#admission.findMemoryShortage(sizeBytes, 'start')
    const shortage = findShortage() && (await this.#admission.confirmShortage(findShortage))
    if (shortage !== '') throw jobError('SETTEE_JOB_FULL', shortage)
    const expiresAt = isTemporary ? now + lifetimeMs : 0
    const write = writer.submit('stage', { stageKey, from: 0, items: [{ at: 0, text }], expiresAt })
    if ((await this.#admission.during({ sizeBytes, startCount: 0 }, write)) === 0)
      throw jobError('SETTEE_JOB_CONFLICT', `the text "${stageId}" was already unstaged`)
  }

  async unstage(job: string, stageId: string): Promise<void> {
    checkId(stageId)
    checkId(job)
    await this.#scheduler.writer.submit('unstage', { stageKey: stageKeyOf(job, stageId) })
  }

  /** Returns the commands that stage any number of texts temporarily, under a new key. */
  plan(items: readonly StoredSignal[]): { stageKey: string; pages: Content<'stage'>[] } {
    const { now } = this.#scheduler
    const stageKey = stageKeyOf('', `${now}/${++this.#keyCount}`)
    const pages: Content<'stage'>[] = []
    for (let from = 0, end = 0; from < items.length; from = end) {
      let length = items[end++]!.text.length
      while (end < items.length && (length += items[end]!.text.length + 16) <= pageLength) end++
      pages.push({ stageKey, from, items: items.slice(from, end), expiresAt: now + lifetimeMs })
    }
    return { stageKey, pages }
  }

  sweep(): void {
    const { state, writer, now } = this.#scheduler
    if (writer.refusal !== undefined) return
    for (const [stageKey, { expiresAt }] of state.histories?.staged ?? [])
      if (expiresAt > 0 && expiresAt <= now) writer.decide('unstage', { stageKey })
  }
}
