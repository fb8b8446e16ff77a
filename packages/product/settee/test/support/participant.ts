/**
 * An application with a branch of each kind; each branch writes marks to one PostgreSQL table. As a
 * process it takes NAME and DATABASE_URL from its environment.
 */
import { at } from '@settee/at/postgres'
import { defineErrors } from '@settee/kit'
import type { Propagation } from '@settee/tx'
import { xa } from '@settee/xa/postgres'
import { Pool } from 'pg'
import {
  barrier,
  consume,
  createApp,
  defineContract,
  defineSaga,
  fromContext,
  method,
} from '../../src/index.ts'
import { orchestrate, producer, sagas, serve, tcc, topic, transactions } from '../../src/index.ts'
import type { App, AppContext } from '../../src/index.ts'

export const kinds = ['AT', 'TCC', 'XA', 'message', 'saga'] as const
export type Kind = (typeof kinds)[number]

export interface Work {
  readonly kind: Kind
  readonly key: string
  readonly propagation: Propagation
  /** Whether the work throws after its branch. */
  readonly fails?: boolean
}

export const contractOf = (name: string) =>
  defineContract(`test.${name}`, { act: method<Work, void>({ timeoutMs: 60_000 }) })

/** A key that is `taken` fails in phase one: in the try, at COMMIT, or at PREPARE. */
export const marksDdl = `
  CREATE TABLE marks (
    id serial PRIMARY KEY, key text, mark text, UNIQUE (key, mark) DEFERRABLE INITIALLY DEFERRED);
  INSERT INTO marks (key, mark) VALUES ('taken', 'held'), ('taken', 'done')`
const testError = defineErrors({ TEST_WANTED: { retryable: false, summary: 'Asked for.' } })
const insert = 'INSERT INTO marks (key, mark) VALUES ($1, $2)'

export interface Participant {
  readonly app: App
  /** Available once the application has started. */
  readonly act: (work: Work) => Promise<void>
  readonly close: () => Promise<void>
}

export function createParticipant(name: string, connectionString: string): Participant {
  const open = (): Pool => new Pool({ connectionString, max: 4 })
  const pools = { plain: open(), at: open(), xa: open() }
  const once = barrier(pools.plain)
  const mark = (step: { idempotencyKey: string }, key: string, what: string) =>
    once(step, (db) => db.query(insert, [key, what]))
  const notes = topic<string>(name)
  const saga = defineSaga<string>(name).step('mark', {
    kind: 'retriable',
    run: ({ input }, step) => mark(step, input, 'done'),
  })

  function createAct(ctx: AppContext): Participant['act'] {
    const tx = transactions(ctx)
    at(tx, pools.at, { resourceId: `${name}-at` })
    xa(tx, pools.xa, { resourceId: `${name}-xa` })
    const [{ send }, { start }] = [producer(ctx), sagas(ctx)]
    const hold = tcc<{ key: string }>(tx, {
      name: `${name}-tcc`,
      try: ({ key }, step) => mark(step, key, 'held'),
      confirm: ({ key }, step) => mark(step, key, 'done'),
      cancel: ({ key }, step) => mark(step, key, 'freed'),
    })
    const branches: Record<Kind, (key: string) => Promise<unknown>> = {
      AT: (key) => pools.at.query(insert, [key, 'done']),
      TCC: (key) => hold({ key }),
      XA: (key) => pools.xa.query(insert, [key, 'done']),
      message: (key) => send(notes, key),
      saga: (key) => start(saga, key),
    }
    return ({ kind, key, propagation, fails }) =>
      tx.run({ name: 'inner', propagation }, async () => {
        await branches[kind](key)
        if (fails) throw testError('TEST_WANTED', 'on purpose')
      })
  }

  let act: Participant['act']
  return {
    app: createApp({ name })
      .use(
        serve(
          contractOf(name),
          fromContext((ctx) => ({ act: (act = createAct(ctx)) })),
        ),
      )
      .use(consume(notes, (key, message) => mark(message, key, 'done')))
      .use(orchestrate(saga)),
    act: (work) => act(work),
    close: async () => {
      await Promise.all(Object.values(pools).map((pool) => pool.end()))
    },
  }
}

if (import.meta.main) {
  await createParticipant(process.env['NAME']!, process.env['DATABASE_URL']!).app.run()
}
