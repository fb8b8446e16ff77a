/** Must compile: the types of stored results, and code that was written for 0.3.0. */
import { defineSaga } from '@settee/saga'
import type { Stored } from '@settee/saga'
import type { Barrier } from '@settee/tx'
import { defineWorkflow } from '@settee/workflow'
import type { Flow, FlowStepOptions, Workflow, WorkflowStep } from '@settee/workflow'

type Json = string | number | null | Json[] | { [key: string]: Json }
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function typeOf<Actual>(value: Actual): {
  is<Expected>(proof: Same<Actual, Expected>): void
}
declare function load<Value>(): Promise<Value>
declare const flow: Flow
declare const once: Barrier<unknown>

declare class Order {
  id: string
  link: URL
  note: string | null
  get isLarge(): boolean
  save(): void
}
type OrderData = { id: string; link: string; note: string | null; readonly isLarge: boolean }
declare class Row {
  // oxlint-disable-next-line no-unused-private-class-members -- Only its type is tested.
  private secret: string
  id: string & { brand: 'id' }
  json: Json
  parsed: ReturnType<typeof JSON.parse>
  other: unknown
  pair: [Date, Map<string, Set<bigint>>, Buffer]
  parent?: Row
}

typeOf(await flow.step('a', () => load<Row>())).is<Row>(true)
typeOf(await flow.step('a', () => load<Json>())).is<Json>(true)
typeOf(await flow.step('a', () => load<unknown>())).is<unknown>(true)
typeOf(await flow.step('a', () => JSON.parse(''))).is<Row['parsed']>(true)
typeOf(flow.step('a', () => {})).is<Promise<void>>(true)
typeOf(flow.step('a', () => load<never>())).is<Promise<never>>(true)
typeOf(await flow.step('a', () => load<Order[] | null>())).is<OrderData[] | null>(true)
typeOf(await flow.step('a', () => load<[URL, Row]>())).is<[string, Row]>(true)
await flow.step('a', (step) => once(step, () => new Order()), {
  compensate: (_, order) => typeOf(order).is<OrderData | undefined>(true),
})
typeOf(
  await flow.child(
    defineWorkflow('a', () => load<URL>()),
    undefined,
  ),
).is<string>(true)
defineSaga('a')
  .step('order', {
    run: () => load<Order>(),
    compensate: ({ result }) => typeOf(result).is<OrderData | undefined>(true),
  })
  .step('next', { kind: 'query', run: ({ order }) => typeOf(order).is<OrderData>(true) })

export const typeChecks = [
  <T>(run: () => Promise<T>): Promise<Stored<T>> => flow.step('a', run),
  (): Promise<{ state: 'paid' | 'open' }> => flow.step('a', () => ({ state: 'paid' })),
  async <T>(run: () => Promise<T | null>, other: T): Promise<T> =>
    (await flow.step('a', run)) ?? other,
  () => flow.step('a', async () => 1, { compensate: (_, count: number | undefined) => count }),
  <T>(run: () => Promise<T>): Promise<T> => flow.step('a', run),
  <T>(run: () => T): Promise<Awaited<T>> => flow.step('a', run),
  async <T>(run: () => T | Promise<T>): Promise<T> => await flow.step('a', run),
  async <T>(run: () => Promise<T[]>): Promise<T[]> => (await flow.step('a', run)).map((one) => one),
  async <T>(value: T): Promise<T> => (await flow.step('a', () => ({ value }))).value,
  async <T extends { id: string }>(run: () => Promise<T>): Promise<[string, T]> => {
    const row = await flow.step('a', run)
    return [row.id, row]
  },
  <T>(runs: (() => Promise<T>)[]): Promise<T[]> =>
    Promise.all(runs.map((run) => flow.step('a', run))),
  <T>(run: () => Promise<T>, options: FlowStepOptions<T>): Promise<T> =>
    flow.step('a', run, options),
  <T>(run: (key: string) => Promise<T>, undo: (result: T) => void): Promise<T> =>
    flow.step('a', (step) => run(step.idempotencyKey), {
      compensate: (_, result) => result && undo(result),
    }),
  <T>(work: () => Promise<T>): Promise<T> =>
    flow.step('a', (step: WorkflowStep) => once(step, work)),
  <T>(run: () => Promise<T>): Workflow<void, T> => defineWorkflow('a', run),
  <T>(run: () => Promise<T>): Workflow<void, T> => defineWorkflow('a', (one) => one.step('a', run)),
  <T>(run: () => Promise<T>, use: (value: T) => void) =>
    defineSaga('a')
      .step('a', { kind: 'query', run })
      .step('b', { kind: 'query', run: ({ a }) => use(a) }),
]
