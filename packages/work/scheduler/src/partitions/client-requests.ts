/** Serves the requests of clients that have reached a partition, and forwards those of other ones. */
import { messageOf, type Access } from '@settee/kit/internal'
import { firingOfRequest, startOrdinarily } from '../client/partitions/request-router.ts'
import { indexOf } from '../core/partitions/layout.ts'
import { resolveText, stageKeyOf } from '../histories/core/staging.ts'
import { isolationOfRun } from '../core/suspects.ts'
import { jobError } from '../errors.ts'
import type { EagerRequest } from '../protocol/eager.ts'
import { isWorkflowJob } from '../protocol/job-name.ts'
import { parseMark, stagedRef } from '../protocol/marked-text.ts'
import type { ShareAssignments, ShareJoin, SharePoll } from '../protocol/partitions.ts'
import type { Profile } from '../protocol/worker-api.ts'
import { requireEnqueue, rightsOf } from '../server/job-access.ts'
import { createAnswerer } from '../server/listener.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { ForeignLoad, type LedPartitions } from './foreign-load.ts'
import { nextHop, type Locator } from './locator.ts'
import type { CallPartition, ServiceHandlers, Session } from './services.ts'

type Answerer = Readonly<Record<string, (request: unknown) => Promise<unknown>>>

/** The texts of `launch` and `post` that may refer to staged ones. */
interface StagedRefs {
  readonly call?: { readonly payload: string }
  readonly signal?: { readonly text: string }
  readonly text?: string
}

/** A copy that is not consumed in this time was left by a request that has failed. */
const copyLifetimeMs = 600_000
const needsFiring = new Set(['status', 'result', 'change'])
const mustJoin: ShareAssignments = {
  assignments: { isUnknown: true, starts: [], stops: [] },
  suspects: [],
  names: [],
}

export class ClientRequests {
  readonly #scheduler: Scheduler
  readonly #access: Access
  readonly #locator: Locator
  readonly #call: CallPartition
  readonly #led: LedPartitions | undefined
  readonly #answerers = new WeakMap<Session, Answerer>()
  /** The session of each worker's last poll. The end of an earlier session means nothing. */
  readonly #sessions = new WeakMap<object, string>()
  /** The join that has brought each profile. */
  readonly #joinIds = new WeakMap<Profile, number>()

  constructor(
    scheduler: Scheduler,
    access: Access,
    locator: Locator,
    call: CallPartition,
    led?: LedPartitions,
  ) {
    this.#scheduler = scheduler
    this.#access = access
    this.#locator = locator
    this.#call = call
    this.#led = led
  }

  readonly services: Pick<
    ServiceHandlers,
    'client' | 'leave' | 'holdsRun' | 'readStaged' | 'unstage'
  > = {
    client: ({ session, name, request, hops }) => {
      const { index } = this.#locator.requireLayout()
      if (name === 'pollShare') return this.#poll(session, request as SharePoll)
      if (name === 'joinShare') return this.#join(session, request as ShareJoin)
      const firing = firingOfRequest(name, request)
      if (firing === undefined) return this.#answer(session, name, request)
      const route = (partition: number): Promise<unknown> => {
        if (partition === index) return this.#answerWithStaged(session, name, request, firing.job)
        const forward = (as: string, content: unknown): Promise<unknown> =>
          this.#call(partition, 'client', {
            session,
            name: as,
            request: content,
            hops: nextHop(hops, firing.id),
          })
        return name === 'start'
          ? startOrdinarily(request as EagerRequest, forward)
          : forward(name, request)
      }
      return this.#locator.locate(firing.job, firing.id, (partition) =>
        partition === index && needsFiring.has(name)
          ? this.#locator.findForgotten(firing.job, firing.id).then(route)
          : route(partition),
      )
    },
    leave: ({ id, worker }) => {
      const member = this.#scheduler.roster.members.get(worker)
      if (member !== undefined && (this.#sessions.get(member) ?? id) === id)
        this.#scheduler.leave(worker)
    },
    holdsRun: ({ worker, token }) =>
      this.#scheduler.roster.members.get(worker)?.runs.has(token) ?? false,
    readStaged: ({ job, text }) => resolveText(this.#scheduler.state, job, text),
    unstage: ({ job, stageId }) => this.#scheduler.histories.staging.unstage(job, stageId),
  }

  #answer(session: Session, name: string, request: unknown): Promise<unknown> {
    let answerer = this.#answerers.get(session)
    if (answerer === undefined) {
      const rights = rightsOf(this.#access, session.caller)
      answerer = createAnswerer(this.#scheduler, session.worker, rights) as unknown as Answerer
      this.#answerers.set(session, answerer)
    }
    return answerer[name]!(request)
  }

  #join(
    { worker, silenceMs, caller }: Session,
    { joinId, profile }: ShareJoin,
  ): Promise<readonly string[]> {
    const rights = rightsOf(this.#access, caller)
    this.#joinIds.set(profile, joinId)
    return this.#scheduler.workerApiOf(worker, silenceMs, rights).join(profile)
  }

  async #poll(session: Session, request: SharePoll): Promise<ShareAssignments> {
    const { joinId, held, foreign, unnamed } = request
    const { roster, state } = this.#scheduler
    const member = roster.members.get(session.worker)
    if (member?.profile !== undefined && this.#joinIds.get(member.profile) !== joinId)
      return mustJoin
    if (member !== undefined) {
      const { count } = indexOf(state.partition!.layout)
      member.foreign = new ForeignLoad(member, foreign, count, this.#led)
      this.#sessions.set(member, session.id)
    }
    const names = unnamed.flatMap((token) => {
      const handler = member?.runs.get(token)?.firing.job.policy.handler
      return handler === undefined ? [] : [{ token, handler }]
    })
    const assignments = await this.#scheduler.workerApiOf(session.worker).poll(held)
    const suspects = assignments.starts.flatMap(({ token, attempt }) => {
      const run = attempt > 1 ? member?.runs.get(token) : undefined
      const isolation = run === undefined ? 'none' : isolationOfRun(run)
      return isolation === 'none' ? [] : [{ token, isolation }]
    })
    return { assignments, suspects, names }
  }

  /** Clients stage large texts in partition 0, because the id of their firing is not known then. */
  #answerWithStaged(
    session: Session,
    name: string,
    request: unknown,
    job: string,
  ): Promise<unknown> {
    const mayRefer =
      this.#scheduler.isSecondary && isWorkflowJob(job) && (name === 'launch' || name === 'post')
    if (!mayRefer) return this.#answer(session, name, request)
    const { call, signal, text } = request as StagedRefs
    const stageIds = [call?.payload, signal?.text, text]
      .map((one) => parseMark(one ?? ''))
      .flatMap((mark) => (mark.kind === 'staged' ? mark.stageId : []))
    if (stageIds.length === 0) return this.#answer(session, name, request)
    requireEnqueue(rightsOf(this.#access, session.caller), job)
    return this.#withCopies(job, stageIds, () => this.#answer(session, name, request))
  }

  /** The response waits until the original is removed, so that a retry removes one that is left. */
  async #withCopies(
    job: string,
    stageIds: readonly string[],
    answer: () => Promise<unknown>,
  ): Promise<unknown> {
    const { writer } = this.#scheduler
    const copiedIds: string[] = []
    for (const stageId of stageIds) {
      const text = await this.#call(0, 'readStaged', { job, text: stagedRef(stageId) })
      if (text === undefined) continue
      copiedIds.push(stageId)
      const [stageKey, expiresAt] = [stageKeyOf(job, stageId), this.#scheduler.now + copyLifetimeMs]
      await writer.submit('stage', { stageKey, from: 0, items: [{ at: 0, text }], expiresAt })
    }
    const response = await answer()
    try {
      for (const stageId of copiedIds) await this.#call(0, 'unstage', { job, stageId })
    } catch (cause) {
      throw jobError('SETTEE_JOB_UNCONFIRMED', messageOf(cause), { cause })
    }
    return response
  }
}
