/** What a trace shows about statements that lock first. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { at } from '@settee/at/postgres'
import { callWithContext, Span, type Tracer } from '@settee/kit'
import { onCleanUp } from '@settee/test-support/owner'
import pg from 'pg'
import { add, useDatabase } from './fixture.ts'

describe('spans', () => {
  const open = useDatabase()
  test('a statement shows a hit or a miss, and nothing without an attempt', async (t) => {
    const { tx, url } = await open(t)
    const statements: Map<string, unknown>[] = []
    const tracer: Tracer = {
      open(kind, name, parent) {
        const span = new Span(parent!.traceId, parent!.nextId(), parent, kind)
        const attributes = new Map<string, unknown>()
        span.set = (key, value) => void attributes.set(key, value)
        if (name.startsWith('UPDATE')) statements.push(attributes)
        return span
      },
    }
    const host = { resources: { ...tx.resources, tracer } }
    const pool = at(host, new pg.Pool({ connectionString: url, max: 1 }))
    onCleanUp(t, () => pool.end())
    await callWithContext({ span: new Span('t', '0') }, () =>
      tx.run({ name: 'traced' }, async () => {
        for (const id of [1, 2, 999]) await pool.query(add, [1, id])
      }),
    )
    assert.deepEqual(
      statements.map((one) => one.get('at.lock_first')),
      [undefined, 'hit', 'miss'],
    )
  })
})
