/** The parsed outline that a worker has declared for a saga. It may be missing or unreadable. */
import type { Job } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import { Drawing, type AwaitedEvent, type StateView } from '../api.ts'
import { checkSaga } from '../core/check.ts'
import { findWaitWithSchema } from '../core/events.ts'
import type { Flow, Outline, State } from '../core/graph.ts'
import { unpackOutline } from '../job.ts'

const definitionCache = new WeakMap<object, Definition>()

export function definitionOf(job: Pick<Job, 'payload'>): Definition {
  if (definitionCache.get(job)?.payload !== job.payload)
    definitionCache.set(job, new Definition(job.payload))
  return definitionCache.get(job)!
}

export class Definition {
  readonly payload: string
  readonly outline: Outline | undefined
  /** The states by `flow + name`. */
  readonly states = new Map<string, StateView>()
  #graphView: Drawing | undefined

  constructor(payload: string) {
    this.payload = payload
    try {
      const outline = unpackOutline(JSON.parse(payload) as string)
      for (const state of v.parse(Drawing.entries.states, listStateViews(outline, '')))
        this.states.set(state.flow + state.name, state)
      this.outline = outline
    } catch {
      // The sagas of this version are still listed; the definition just has no states.
    }
  }

  get drawing(): Drawing {
    return (this.#graphView ??= {
      states: [...this.states.values()],
      findings: this.outline === undefined ? [] : checkSaga(this.outline),
    })
  }

  /** Whether and how workers validate this event, at any wait or at the wait `key`. */
  describeSchema(event: string, key?: string): Pick<AwaitedEvent, 'hasSchema' | 'type'> {
    const flow = this.outline as Flow | undefined
    const wait = flow && findWaitWithSchema(flow, { at: 0, event, ...(key && { key }) })
    return { hasSchema: wait !== undefined, ...(wait?.dataType && { type: wait.dataType }) }
  }

  /** Returns the state for a key of the saga log. All iterations of a loop share one flow. */
  stateAt(key: string): StateView | undefined {
    let flow = ''
    for (const [, name, branch] of key.matchAll(/(.+?)(?:#\d+)?(?:\[(\d+)\]\/|(?:!undo)?$)/gs)) {
      const state = this.states.get(flow + name!)
      if (branch === undefined) return state
      flow += `${name}[${state?.type === 'parallel' ? branch : 0}]/`
    }
    return undefined
  }
}

function listStateViews({ start, states }: Outline<Flow>, flow: string): StateView[] {
  return states
    .toSorted((one, other) => Number(other.name === start) - Number(one.name === start))
    .flatMap((state) => [
      toStateView(state, flow),
      ...('flows' in state ? state.flows : []).flatMap((one, i) =>
        listStateViews(one, `${flow}${state.name}[${i}]/`),
      ),
    ])
}

function toStateView(state: Outline<State>, flow: string): StateView {
  const { name, type, next, writes = [] } = state
  const transitions = [
    ...('choices' in state ? state.choices : []).map(({ next: to, label }) => ({
      to,
      label,
      isCatch: false,
    })),
    { to: next, label: '', isCatch: false },
    ...[...new Set('catches' in state ? state.catches : [])].map((to) => ({
      to,
      label: '',
      isCatch: true,
    })),
  ]
  return {
    flow,
    name,
    type,
    marks: type === 'task' ? [state.kind, state.money ?? []].flat() : [],
    event: type === 'wait' ? state.event : '',
    undo: 'undo' in state ? state.undo.name : '',
    writes,
    ways: transitions.filter(({ to }) => to !== ''),
  }
}
