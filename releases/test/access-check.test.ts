/** Compares `settee access check` with what the listeners do, under generated rule files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { createProbes, probeFlags, startListeners, type Probe } from './support/access-probes.ts'
import { AccessSite, sharedToken } from '../../packages/product/server/test/support/access-site.ts'

const roundCount = Number(process.env['ACCESS_ROUNDS'] ?? 3)
const entries = ['order', 'mail', 'ord*', '*', 'anonymous', '!order', '!ma*', '!anonymous']
const list = fc.subarray(entries, { maxLength: 3 })

function section(names: readonly string[], lists: Record<string, fc.Arbitrary<unknown>>) {
  const rule = fc.record(lists, { requiredKeys: [] }).filter((one) => Object.keys(one).length > 0)
  return fc.dictionary(fc.constantFrom('*', ...names), rule, { minKeys: 1, maxKeys: 2 })
}
const methods = section(['refund', 'Charge', 'refund(String)', 'ch*'], { call: list })
const ruleFile = fc.record({
  contracts: section(['shop.Payment', 'shop.*', 'stock', 'SHOP@@stock'], {
    provide: list,
    call: list,
    methods,
  }),
  topics: section(['orders', 'orders.paid', 'orders*', '%DLQ%*'], { send: list, consume: list }),
  groups: section(['mail'], { consume: list }),
  jobs: section(['saga:pay', 'saga:*', 'nightly'], { enqueue: list, run: list }),
  settings: section(['order', 'order.yaml'], { read: list }),
  state: section(['shop||*', 'cart/*', 'shop||cart/1', 'totals'], { read: list, write: list }),
  locks: section(['close-*', 'shop||close-7'], { acquire: list }),
  sequences: section(['id-*', 'shop||*'], { next: list }),
  keys: section(['a/*', 'a/secret', 'b'], { read: list, write: list }),
  transactions: section(['pay', 'cl*'], { begin: list }),
  resources: section(['evict'], { register: list }),
})

test('access check says what every listener does', async (t) => {
  const site = await AccessSite.start({ argv: probeFlags })
  t.after(() => t.after(() => site.stop()))
  const tokens = new Map([['anonymous', sharedToken]])
  for (const name of ['order', 'mail']) tokens.set(name, (await site.createToken(name)).token)
  const listeners = await startListeners(t, site)
  const probes = new Map<string, readonly Probe[]>()
  for (const [name, token] of tokens)
    probes.set(name, await createProbes(t, site, listeners, token))

  const outcomes = new Map<string, Set<boolean>>()
  async function compare(files: readonly object[]): Promise<void> {
    for (const [index, values] of files.entries())
      await site.post(`/access/rules/f${index}`, { values })
    for (const [caller, all] of probes) {
      const answers = new Map<string, Promise<{ outcome: string }>>()
      const check = (right: string) => {
        const [action = '', resource = '', member = ''] = right.split(' ')
        const query = new URLSearchParams({ caller, action, resource, member })
        if (!answers.has(right)) answers.set(right, site.get(`/access/check?${query}`))
        return answers.get(right)!
      }
      for (const { listener, rights, isRefused } of all) {
        const results = await Promise.all(rights.map(check))
        const expected = results.some(({ outcome }) => outcome === 'refused')
        const subject = `${listener}: ${caller} ${rights.join(', ')} under ${JSON.stringify(files)}`
        assert.equal(await isRefused(), expected, subject)
        outcomes.set(listener, (outcomes.get(listener) ?? new Set<boolean>()).add(expected))
      }
    }
  }

  await compare([{}])
  const mode = fc.constantFrom('enforce', 'monitor')
  const samples = await fc.sample(fc.tuple(ruleFile, ruleFile, mode), {
    seed: 1,
    numRuns: roundCount,
  })
  for (const [first, second, secondMode] of samples)
    await compare([first, { ...second, mode: secondMode }])
  const oneSided = [...outcomes].filter(([, seen]) => seen.size < 2).map(([listener]) => listener)
  assert.deepEqual(oneSided, [])
})
