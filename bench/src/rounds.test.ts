import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inTurns } from './rounds.ts'

test('a failed turn names its system and shows the end of its log', async () => {
  const systems = [
    { names: { system: 'settee' }, log: () => 'all is well' },
    { names: { system: 'seata-server' }, log: () => `${'x'.repeat(9000)}\nout of memory` },
  ]
  const turns = inTurns(systems, { quick: true }, async (one) => {
    if (one === systems[1]) throw new Error('closed the connection')
  })
  await assert.rejects(turns, {
    message:
      /^The turn of seata-server has failed: closed the connection\nIts log ends with:\nx{3986}\nout of memory$/,
  })
})
