import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkQuietly } from '@settee/kit/internal'
import * as v from 'valibot'
import { z } from 'zod'

test('a quiet problem says what Zod or Valibot has expected, and quotes no data', async () => {
  for (const [schema, expected] of [
    [z.number(), 'number'],
    [v.number(), 'number'],
    [z.string().min(9), 'length >=9'],
    [v.pipe(v.string(), v.minLength(9)), 'length >=9'],
    [z.email(), 'the format email'],
    [v.pipe(v.string(), v.email()), 'the format email'],
    [z.enum(['a', 'b']), '"a" | "b"'],
    [v.picklist(['a', 'b']), '("a" | "b")'],
    [z.literal('secret'), ''],
    [v.literal('secret'), ''],
    [z.string().refine(() => false, 'hunter2'), ''],
    [
      v.pipe(
        v.string(),
        v.check(() => false, 'hunter2'),
      ),
      '',
    ],
  ] as const) {
    const problem = `result: does not match its schema${expected && `, which expects ${expected}`}`
    assert.deepEqual(await checkQuietly<unknown>(schema, 'hunter2', 'result'), { problem })
  }
})
