/** The processes that kill.test.ts kills: `coordinator FOLDER PORT`, or `application ADDRESS URL`. */
import assert from 'node:assert/strict'

const [role, first = '', second = ''] = process.argv.slice(2)

if (role === 'coordinator') {
  const { createFileJournal } = await import('@settee/journal/internal')
  const { createTxServer } = await import('@settee/tx/internal/server')
  const journal = createFileJournal({ dir: first })
  const server = createTxServer({ port: Number(second), journal, onFailed: assert.ifError })
  await server.start()
  process.send!(server.address)
} else {
  const { at } = await import('@settee/at/postgres')
  const { createTx } = await import('@settee/tx')
  const { Pool } = await import('pg')
  const tx = createTx({ applicationId: 'bank', address: first })
  const pool = at(tx, new Pool({ connectionString: second }))
  const { createDryRun } = await import('../../support/dry-run.ts')
  const dryRun = createDryRun(tx)
  const clear = 'UPDATE account SET money = 0, note = $1 WHERE id = $2'
  process.on('message', (id) => {
    void tx.run({ name: 'killed' }, async () => {
      process.send!(tx.currentXid()!)
      const client = await pool.connect()
      await dryRun(() => client.query(clear, ['', id]))
      await client.query(clear, ['held back', id])
      await new Promise(() => {})
    })
  })
}
