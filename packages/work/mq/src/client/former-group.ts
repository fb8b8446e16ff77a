/** Lets a relay continue under an earlier name of its group, which has the position and the keys. */
import type { AppContext } from '@settee/boot/internal'
import { messageOf, retry } from '@settee/kit/internal'
import type { Engine } from '../protocol/engine.ts'
import type { Consumer } from './consumer.ts'

type Runner = Pick<Consumer<unknown>, 'start' | 'stop'>

export interface GroupNames {
  readonly topic: string
  readonly group: string
  readonly formerGroup: string
}

const backoff = { minMs: 200, maxMs: 3000 }

/**
 * Starts the consumer of `formerGroup` if only that group exists, or if the queue cannot tell, and
 * otherwise that of `group`.
 */
export function chooseGroupAtStart(
  { clock, random, log }: AppContext,
  engine: Engine,
  { topic, group, formerGroup }: GroupNames,
  source: { create(group: string): Runner; onError?: ((error: unknown) => void) | undefined },
): Runner {
  const stopping = new AbortController()
  const { signal } = stopping
  // Created now, so that invalid options are refused at once.
  let consumer = source.create(group)
  let lastProblem = ''
  const shouldRetry = (error: unknown): true => {
    const problem = `group "${group}" cannot receive from topic "${topic}": ${messageOf(error)}`
    if (problem !== lastProblem && !signal.aborted) log.warn(problem)
    lastProblem = problem
    source.onError?.(error)
    return true
  }
  const needsFormer = async (): Promise<boolean> => {
    if (engine.hasGroup === undefined) return true
    return !(await engine.hasGroup(topic, group)) && (await engine.hasGroup(topic, formerGroup))
  }
  const start = (isFormer: boolean): void => {
    if (signal.aborted) return
    if (isFormer) {
      const [name, former] = [group, formerGroup].map((one) => decodeURIComponent(one))
      log.warn(
        `the group "${name}" of topic "${topic}" continues under its former name "${former}"; write that name in quotes to keep it`,
      )
      consumer = source.create(formerGroup)
    }
    consumer.start()
  }
  return {
    start() {
      // Only the stop ends the attempts.
      retry(needsFormer, { backoff, shouldRetry, signal, clock, random }).then(start, () => {})
    },
    stop(limitMs) {
      stopping.abort()
      return consumer.stop(limitMs)
    },
  }
}
