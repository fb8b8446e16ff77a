/**
 * The actions whose confirm or cancel keeps failing, as incidents. They are kept only in memory,
 * because the home coordinator stores the branches and repeats their calls.
 */
import type { Incident } from '@settee/boot/internal'
import type { Clock } from '@settee/kit/internal'
import type { PhaseTwoCall } from './phase-two.ts'

interface Failure {
  readonly action: string
  readonly key: string
  readonly code: string
  readonly since: number
  readonly firstMs: number
  readonly lastMs: number
}

const maxFailuresPerSite = 1000
/** A missing export or an unknown name is an incident at once, because it needs an operator. */
const incidentAfterMs = 60_000
/** Longer than the coordinator's longest pause. Another gateway may have ended the action. */
const expiryMs = 10 * 60_000
const notExported = 'SETTEE_GATEWAY_ACTION_NOT_EXPORTED'
export const misplaced = 'SETTEE_GATEWAY_ACTION_MISPLACED'

export class FailingActions {
  readonly #direction: 'in' | 'out'
  readonly #clock: Clock
  /** By site and key. */
  readonly #failures = new Map<string, Map<string, Failure>>()

  constructor(direction: 'in' | 'out', clock: Clock) {
    this.#direction = direction
    this.#clock = clock
  }

  /** @param code empty after a success. */
  record(site: string, { service, method, key }: PhaseTwoCall, code: string): void {
    let failures = this.#failures.get(site)
    if (code === '') return void failures?.delete(key)
    if (failures === undefined) this.#failures.set(site, (failures = new Map()))
    if (failures.size >= maxFailuresPerSite && !failures.has(key)) return
    const lastMs = this.#clock.monotonic()
    const { since = this.#clock.now(), firstMs = lastMs } = failures.get(key) ?? {}
    failures.set(key, { action: `${service}.${method}`, key, code, since, firstMs, lastMs })
  }

  incidents(): readonly Omit<Incident, 'module'>[] {
    const nowMs = this.#clock.monotonic()
    return [...this.#failures].flatMap(([site, failures]) => {
      for (const { key, lastMs } of failures.values()) {
        if (nowMs - lastMs > expiryMs) failures.delete(key)
      }
      const lasting = [...failures.values()].filter(
        ({ code, firstMs }) => causeOf(code) !== 'Failing' || nowMs - firstMs >= incidentAfterMs,
      )
      const groups = Map.groupBy(lasting, ({ code }) => causeOf(code))
      return Array.from(groups.values(), (group) => this.#describe(site, group))
    })
  }

  #describe(site: string, failures: readonly Failure[]): Omit<Incident, 'module'> {
    const { action, key, code, since } = failures[0]!
    const isIncoming = this.#direction === 'in'
    const kind = `${isIncoming ? 'exported' : 'imported'}Action${causeOf(code)}`
    const count = failures.length
    const subject = `${count} TCC actions ${isIncoming ? 'of' : 'at'} the site "${site}" cannot be confirmed or cancelled, such as ${key} of "${action}"`
    const remedy = {
      Withdrawn: `it is not exported; ${isIncoming ? 'list' : 'ask that site to list'} it under "tcc" again until they have ended`,
      Misplaced: isIncoming
        ? 'it was tried under the name of another site; if this site had that name, which the log shows, add it to "formerNames" in its entry'
        : 'its site is not in the file, or does not accept a former name of this site; list that site, or ask it to set "formerNames"',
      Failing: `it fails with ${code}; check ${isIncoming ? 'its provider' : 'the link and that site'}`,
    }[causeOf(code)]
    return {
      id: `gateway:${kind}:${site}`,
      kind,
      message: `${subject}: ${remedy}`,
      values: { site, count, action, key, code },
      since,
      page: isIncoming ? '/gateways' : '/transactions?state=retrying',
    }
  }
}

function causeOf(code: string): 'Withdrawn' | 'Misplaced' | 'Failing' {
  if (code === notExported) return 'Withdrawn'
  return code === misplaced ? 'Misplaced' : 'Failing'
}
