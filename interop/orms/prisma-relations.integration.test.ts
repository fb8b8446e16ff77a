import assert from 'node:assert/strict'
import { test } from 'node:test'
import { atPrisma } from '@settee/at/orm'
import { openPrisma } from './concurrent/prisma.ts'
import { createSetup } from './concurrent/setup.ts'

/** The table of an implicit many-to-many relation has cascades, and may lack a primary key. */
const schema = [
  'CREATE TABLE post (id int PRIMARY KEY)',
  'CREATE TABLE tag (id int PRIMARY KEY)',
  `CREATE TABLE _tagged ("A" int NOT NULL, "B" int NOT NULL,
    FOREIGN KEY ("A") REFERENCES post (id) ON DELETE CASCADE ON UPDATE CASCADE,
    FOREIGN KEY ("B") REFERENCES tag (id) ON DELETE CASCADE ON UPDATE CASCADE)`,
  'CREATE UNIQUE INDEX "_tagged_AB_unique" ON _tagged ("A", "B")',
  'INSERT INTO post VALUES (1), (2)',
  'INSERT INTO tag VALUES (1), (2)',
  'INSERT INTO _tagged VALUES (1, 1), (1, 2), (2, 1)',
]

for (const dialect of ['postgres', 'mysql'] as const) {
  test(`on ${dialect}, Prisma's many-to-many writes and cascades are undone`, async () => {
    await using stack = new AsyncDisposableStack()
    const setup = await createSetup(stack, dialect, 'AT')
    const query = (text: string) =>
      setup.database!.query(dialect === 'mysql' ? text.replaceAll('"', '`') : text)
    for (const text of schema) await query(text)
    const { post } = atPrisma(await openPrisma(setup))
    const readPairs = async (): Promise<string[]> =>
      (await query('SELECT * FROM _tagged ORDER BY 1, 2')).map((row) => Object.values(row).join())
    const change = async (): Promise<void> => {
      await post.create({ data: { id: 3, tags: { create: { id: 3 }, connect: { id: 1 } } } })
      await post.update({ where: { id: 3 }, data: { tags: { connect: [{ id: 1 }, { id: 2 }] } } })
      await post.update({ where: { id: 3 }, data: { tags: { disconnect: { id: 1 } } } })
      await post.update({ where: { id: 2 }, data: { tags: { set: [{ id: 2 }] } } })
      await post.delete({ where: { id: 1 } })
    }

    const failing = setup.tx.run({ name: 'fails' }, async () => {
      await change()
      throw new RangeError('declined')
    })
    await assert.rejects(failing, RangeError)
    await setup.untilAllEnded()
    assert.deepEqual(await readPairs(), ['1,1', '1,2', '2,1'])

    await setup.tx.run({ name: 'succeeds' }, change)
    await setup.untilAllEnded()
    assert.deepEqual(await readPairs(), ['2,2', '3,2', '3,3'])
  })
}
