import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fixtureJar, Project } from './support/project.ts'

const usage = `
import type { RequestOf, ResponseOf } from 'settee/kit'
import type { genericsContract, orderContract, Payment } from './order-service.ts'

type Methods = typeof orderContract.methods
export const key: RequestOf<Methods['find']> = { id: 1n }
// @ts-expect-error A Long is a bigint.
export const wrongKey: RequestOf<Methods['find']> = { id: 1 }
export const firstSku = (page: ResponseOf<Methods['list']>): string | undefined =>
  page?.data?.items?.[0]?.lines[0]?.sku
export const isInstant = (payment: Payment): boolean =>
  payment.$class === 'com.acme.Payment$Sepa' && payment.instant

type Generics = typeof genericsContract.methods
export const firstPrice = (slice: ResponseOf<Generics['slice']>): string | null | undefined =>
  slice?.$class === 'com.acme.Generics$LastChunk' ? slice.items?.[0]?.price : undefined
export const account: ResponseOf<Generics['account']> = { id: 1n }
export const limitOf = (one: ResponseOf<Generics['account']>): bigint | null | undefined =>
  one?.$class === 'com.acme.Generics$Credit' ? one.limit : undefined
`

test('an imported contract passes a strict type check, and --check notices changes', async () => {
  using project = new Project()
  const words = ['contract', 'import', fixtureJar, 'com.acme.OrderService', 'com.acme.Names']
  words.push('com.acme.Generics')
  const { stderr, ...written } = await project.settee(words)
  assert.deepEqual(written, { status: 0, stdout: 'Wrote order-service.ts\n' })
  assert.match(stderr, /^settee: these fields are transient.*:\n {2}com\.acme\.Entity\.cache$/m)
  const source = readFileSync(project.pathOf('order-service.ts'), 'utf8')
  const withoutRemarks = source.replaceAll(/^\/\/ NOTE.*\n/gm, '')
  project.write('formatted.ts', withoutRemarks.replaceAll("'", '"').replaceAll(')\n\n', ');\r\n'))
  project.write('usage.ts', usage)
  const [types, formatted, outdated] = await Promise.all([
    project.checkTypes(['usage.ts']),
    project.settee([...words, '--check', '--out', 'formatted.ts']),
    project.settee([...words, '--check', '--non-null']),
  ])
  assert.deepEqual([types.stdout, types.status], ['', 0])
  assert.deepEqual([formatted.stdout, formatted.status], ['formatted.ts is up to date.\n', 0])
  assert.match(outdated.stderr, /^settee: order-service\.ts is out of date; run/)
  assert.equal(outdated.status, 1)
  assert.equal(readFileSync(project.pathOf('order-service.ts'), 'utf8'), source)
})
