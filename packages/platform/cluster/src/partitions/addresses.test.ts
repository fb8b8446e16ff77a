import assert from 'node:assert/strict'
import { it } from 'node:test'
import { locateJournals } from './addresses.ts'

const main = 'postgres://ann:secret@main/db?cluster=shop'

it('a journal has the name of its cluster and partition, in whichever database it is', () => {
  const urlOf = locateJournals(
    main,
    ' 2=postgres://two/db?cluster=other\n3-4=mysql://root@three/db ',
  )
  assert.deepEqual([0, 1, 2, 3, 4, 5].map(urlOf), [
    main,
    `${main}.1`,
    'postgres://two/db?cluster=shop.2',
    'mysql://root@three/db?cluster=shop.3',
    'mysql://root@three/db?cluster=shop.4',
    `${main}.5`,
  ])
})

it('a wrong list is refused without its password, and so is a long name', () => {
  const refusal = { code: 'SETTEE_CLUSTER_BAD_OPTION', message: /^(?!.*secret)/ }
  for (const others of [main, `0=${main}`, `3-2=${main}`, `1-2=${main} 2=${main}`, '1=secret'])
    assert.throws(() => locateJournals(main, others), refusal, others)
  assert.throws(() => locateJournals(main + 'p'.repeat(34), ''), refusal)
})

it('a partition has the schema of the main journal, unless its URL says otherwise', () => {
  const others = '2=mysql://b/x 3=mysql://b/x?settee_schema=third 4=mysql://b/x?settee_schema='
  const urlOf = locateJournals('postgres://a/x?settee_schema=own', others)
  const schemas = [1, 2, 3, 4].map((one) => new URL(urlOf(one)).searchParams.get('settee_schema'))
  assert.deepEqual(schemas, ['own', 'own', 'third', ''])
})
