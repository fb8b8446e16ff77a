/** Periodically checks whether the database's settings allow it to lose confirmed commits. */
import type { AppContext, Incident } from '@settee/boot/internal'
import type { Timer } from '@settee/kit/internal'
import type { Risk } from './dialect.ts'
import type { DatabaseOwner } from './owner.ts'

const periodMs = 30_000

const lossTriggers: Readonly<Record<Risk['kind'], string>> = {
  unflushed: 'its machine loses power',
  asynchronous: 'a standby is promoted',
}

export class RiskWatch {
  incidents: readonly Omit<Incident, 'module'>[] = []
  readonly #ctx: Pick<AppContext, 'clock' | 'log'>
  readonly #acceptedKinds: readonly string[]
  #timer: Timer | undefined
  #isStopped = false

  /** @param acceptedKinds the kinds of risk that raise no incident, comma-separated. */
  constructor(ctx: Pick<AppContext, 'clock' | 'log'>, acceptedKinds: string) {
    this.#ctx = ctx
    this.#acceptedKinds = acceptedKinds.split(',')
  }

  /** Checks now, and then periodically until `stop`. Never rejects. */
  async watch(owner: DatabaseOwner): Promise<void> {
    if (Object.keys(lossTriggers).every((kind) => this.#acceptedKinds.includes(kind))) return
    try {
      const risks = await owner.dialect.findRisks(
        owner.borrowEach({ kind: 'log', subject: undefined }),
      )
      if (this.#isStopped) return
      const unacceptedRisks = risks.filter(({ kind }) => !this.#acceptedKinds.includes(kind))
      this.incidents = unacceptedRisks.map((risk) => this.#raiseIncident(risk))
    } catch {
      // Ignored, because the journal already reports an unavailable database. The last known risks
      // remain.
    }
    if (!this.#isStopped)
      this.#timer = this.#ctx.clock.after(periodMs, () => void this.watch(owner))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #raiseIncident({ kind, setting }: Risk): Omit<Incident, 'module'> {
    const existingIncident = this.incidents.find(({ id }) => id === `cluster/${setting}`)
    if (existingIncident !== undefined) return existingIncident
    const { clock, log } = this.#ctx
    const message =
      `The journal's database can lose decisions when ${lossTriggers[kind]}: it has ${setting}. ` +
      `Change that, or start with --cluster.accept-risks ${kind}.`
    log.warn(message)
    return {
      id: `cluster/${setting}`,
      kind,
      message,
      values: { setting },
      since: clock.now(),
      page: '/nodes',
    }
  }
}
