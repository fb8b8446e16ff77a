import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { OverrideTable } from '../core/overrides.ts'
import { parseEndpoint, weightOf } from '../protocol/endpoint.ts'
import type { PublisherRegister } from '../protocol/messages.ts'
import { instanceOf, readInstance, urlOf } from './instances.ts'

const address = { ip: '10.0.0.7', port: 80 }
const urlFor = (fields: object): string => urlOf(readInstance({ ...address, ...fields }))

test('an instance is restored from its URL exactly', async () => {
  const text = fc.oneof(
    fc.string({ unit: 'grapheme' }),
    fc.constantFrom('0', '250', 'tri', 'false'),
  )
  const reserved = ['weight', '_WEIGHT', 'protocol', 'path', '__proto__', 'nacos.enabled']
  const key = fc.oneof(text, fc.constantFrom(...reserved, 'nacos.weight', 'nacos.metadata.a'))
  const instances = fc.record({
    ip: fc.constantFrom('10.0.0.7', 'fd00::7', '[fd00::7]', 'fd00::7%eth0', 'Pay.example'),
    port: fc.nat(65_535),
    weight: fc.oneof(fc.constantFrom(0, 1), fc.double({ min: 0, max: 10_000, noNaN: true })),
    clusterName: fc.constantFrom('DEFAULT', '杭州-1', 'default-cluster'),
    healthy: fc.boolean(),
    enabled: fc.boolean(),
    ephemeral: fc.boolean(),
    metadata: fc.array(fc.tuple(key, text)).map((entries) => Object.fromEntries(entries)),
  })
  const holds = fc.property(instances, (one) =>
    assert.deepEqual(instanceOf(urlOf(readInstance(one))), { ...one }),
  )
  await fc.assert(holds, { seed: 1, numRuns: 300 })
})

test('other protocols see plain metadata, and a weight on their own scale', () => {
  assert.equal(urlFor({ metadata: 'a=1,b=2' }), '10.0.0.7:80?a=1&b=2')
  assert.equal(urlFor({ metadata: '{"protocol":"tri"}' }), 'tri://10.0.0.7:80?protocol=tri')
  assert.equal(urlFor({ ip: 'fd00::7%2' }), '[fd00::7]:80?nacos.ip=fd00%3A%3A7%252')
  const cases: [object, number][] = [
    [{ weight: 2.5 }, 250],
    [{ weight: 0.001 }, 1],
    [{ metadata: { weight: '30' } }, 30],
    [{ weight: 0.5, metadata: { weight: '30' } }, 50],
    [{ weight: 0 }, 0],
    [{ enable: 'false', metadata: { weight: '30' } }, 0],
    [{ healthy: false, metadata: { _WEIGHT: '30' } }, 0],
  ]
  for (const [fields, weight] of cases)
    assert.equal(weightOf(parseEndpoint(urlFor(fields))!), weight, JSON.stringify(fields))
})

test('an endpoint of another protocol keeps its scheme, path and weight', () => {
  assert.partialDeepStrictEqual(instanceOf('tri://10.0.0.7:80/pay.Api?weight=50'), {
    weight: 0.5,
    metadata: { protocol: 'tri', path: 'pay.Api', weight: '50' },
  })
  assert.equal(instanceOf('10.0.0.7:80?nacos.ip=10.0.0.8')!.ip, '10.0.0.7')
  assert.equal(instanceOf('any text'), undefined)
})

test("an operator's weight reaches Nacos and Dubbo, but enables no instance", () => {
  const table = new OverrideTable({
    weights: [{ application: 'pay', address: '10.0.0.7:80', weight: 20 }],
  })
  const override = (fields: object): string => {
    const register = { appName: 'pay', dataList: [{ data: urlFor(fields) }] }
    return table.dataListOf(register as unknown as PublisherRegister)[0]!.data
  }
  for (const fields of [{}, { weight: 3 }, { metadata: { weight: '300' } }]) {
    const expected = { weight: 0.2, metadata: { weight: '20' } }
    assert.partialDeepStrictEqual(instanceOf(override(fields)), expected)
  }
  // SOFARPC and Settee's own `nacos://` client multiply the two weights.
  for (const fields of [
    { clusterName: 'default-cluster', metadata: { weight: '100' } },
    { metadata: { dubbo: '2.0.2' } },
    { metadata: { 'dubbo.metadata.revision': 'a1' } },
  ]) {
    const expected = { weight: 1, metadata: { weight: '20' } }
    assert.partialDeepStrictEqual(instanceOf(override(fields)), expected)
  }
  for (const fields of [{ enabled: false }, { healthy: false }])
    assert.equal(weightOf(parseEndpoint(override(fields))!), 0)
})

test('an invalid instance is refused with the name of the field', () => {
  const cases: [object, RegExp][] = [
    [{ ip: '' }, /no address/],
    [{ ip: 'a:1?b' }, /no address/],
    [{ port: 65_536 }, /no address/],
    [{ port: null }, /no address/],
    [{ weight: 'heavy' }, /weight/],
    [{ weight: -1 }, /weight/],
    [{ enabled: 'no' }, /enabled must be true or false/],
    [{ clusterName: 'a,b' }, /comma/],
    [{ metadata: '{' }, /metadata must be a JSON object/],
    [{ metadata: { a: {} } }, /"a" must be a text/],
  ]
  for (const [fields, message] of cases)
    assert.throws(() => urlFor(fields), { message, details: { errorCode: 400 } })
})
