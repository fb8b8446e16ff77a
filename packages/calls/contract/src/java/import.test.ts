import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeHessian, encodeHessian } from '@settee/hessian'
import { findJavaSignature } from '@settee/rpc/java'
import { describeContract } from '../../test/support/describe-contract.ts'
import { fixtureJar, fixtures, Project } from '../../test/support/project.ts'
import { readFixtureClasses, writeZip } from '../../test/support/zip-writer.ts'
import { ClassPath } from '../class-path/class-path.ts'
import { loadContracts } from '../load-contracts.ts'
import { createContract } from './create-contract.ts'
import { chooseKeys } from './method-keys.ts'
import type { JavaModel } from './model.ts'
import { listInterfaces, readServices, type ReadOptions } from './read-services.ts'
import { writeTypeScript } from './write-typescript.ts'

function read(name: string, options?: ReadOptions, jar = fixtureJar): JavaModel {
  using classPath = new ClassPath([jar])
  return readServices(classPath, [`com.acme.${name}`], options)
}

function describe(model: JavaModel): Record<string, string> {
  return describeContract(createContract(model, model.services[0]!))
}

test('an interface becomes the recorded contract', () => {
  const recorded = readFileSync(join(fixtures, 'order-service.ts.txt'), 'utf8')
  assert.equal(writeTypeScript(read('OrderService')), recorded)
})

test('the source declares what the run-time contract has, also with reserved names', async () => {
  using project = new Project()
  for (const model of [
    read('OrderService'),
    read('Names', { isNonNull: true }),
    read('Generics'),
  ]) {
    const path = project.write(`${model.services[0]!.className}.ts`, writeTypeScript(model))
    assert.deepEqual(describeContract((await loadContracts(path))[0]!), describe(model))
  }
  const [names] = await loadContracts(project.pathOf('com.acme.Names.ts'))
  const keys = ['then_', '__proto___', 'delete_com_acme_Order', 'delete_com_acme_billing_Order']
  assert.deepEqual(Object.keys(names!.methods), keys)
  const { parameterNames, parameterTypes } = findJavaSignature(names!.methods['then_']!)!
  assert.deepEqual(parameterNames, ['function', '__proto__'])
  const value = { ['__proto__']: 'a', constructor: 'b', 𠮷: 1 }
  const bytes = encodeHessian(value, 'dubbo', parameterTypes[1])
  assert.deepEqual(decodeHessian(bytes, 'dubbo'), { $class: 'com.acme.Names$Map', ...value })
})

test('an inherited generic method has its erased signature and its bound types', () => {
  const { find } = describe(
    read('OrderService', { methods: ['find'], untyped: ['com.acme.Order'] }),
  )
  assert.equal(find, 'find(id: java.lang.Object java.lang.Long?): java.lang.Object?')
})

test('a declared exception has typed fields, or only its name if its class is missing', () => {
  using project = new Project()
  const name = 'com.acme.OutOfStockException'
  const describeAll = (model: JavaModel): string => Object.values(describe(model)).join('\n')
  const typed = `${name},${name}<sku: java.lang.String?, missing: int>`
  assert.ok(describeAll(read('OrderService', { isNonNull: true })).includes(typed))
  const { 'com/acme/OutOfStockException.class': _exception, ...classes } = readFixtureClasses()
  const model = read('OrderService', {}, project.write('api.jar', writeZip(classes)))
  assert.match(describeAll(model), /OutOfStockException$/m)
  assert.match(model.remarks.join(), /fields of "com\.acme\.OutOfStockException" are untyped/)
})

test('type arguments reach the subclasses of an interface, in any order', () => {
  const { slice, bounded } = describe(read('Generics', { isNonNull: true }))
  const item = 'com.acme.Generics$Item<price: java.math.BigDecimal>'
  assert.ok(slice!.includes(`LastChunk<items: java.util.List<${item}>, previous: `))
  assert.ok(slice!.includes(`Swapped<entries: java.util.Map<java.lang.Long, ${item}>>`))
  assert.equal(bounded, `bounded(): java.util.List<${item}>`)
})

test('a subclass that Java replaces arrives as its proxy (dubbo-hessian-lite 6)', () => {
  const model = read('Generics', { methods: ['calendar'] })
  const { methods } = createContract(model, model.services[0]!)
  const { returnType } = findJavaSignature(methods['calendar']!)!
  for (const value of [
    { $class: 'com.acme.Generics$Solar$Ticket', zone: 'UTC' },
    { $class: 'com.acme.Generics$Lunar', offset: 1 },
  ]) {
    const bytes = encodeHessian(value, 'dubbo')
    const typed = decodeHessian(bytes, 'dubbo', returnType)
    assert.deepEqual(encodeHessian(typed, 'dubbo', returnType), bytes)
  }
  assert.doesNotMatch(describe(model)['calendar']!, /Unrelated/)
  assert.deepEqual(model.remarks, [])
})

test('a map is a Map if its class has an order, and its keys allow null if its class does', () => {
  const describeKeys = (options: ReadOptions): string[] =>
    describe(read('Generics', options))['maps']!.match(/(?<=<)[\w.?]+/g)!
  const others = ['java.lang.String?', 'java.lang.String', 'java.lang.Long?']
  assert.deepEqual(describeKeys({}), ['plain', ...others])
  assert.deepEqual(describeKeys({ hasExactMaps: true }), ['java.lang.String?', ...others])
})

test('what an import drops is named by member, in its remarks and in the source', () => {
  const model = read('Generics')
  const members = model.remarks.map((remark) =>
    remark
      .split('\n  ')
      .slice(1)
      .map((line) => /^com\.acme\.Generics(\S+)/.exec(line)![1])
      .join(),
  )
  assert.deepEqual(members, [
    '$CodeList,$Exotic',
    '$Account.parent',
    ...Array.from({ length: 3 }, () => '.replaced'),
    '.intersected',
    '.node',
    '$Outer$Inner.value',
    '$Nested',
    '.replaced',
    '.maps',
  ])
  const source = writeTypeScript(model)
  for (const line of model.remarks.join('\n').split('\n')) {
    assert.ok(source.includes(`// NOTE ${line}\n`), line)
  }
  assert.deepEqual(read('Generics', { methods: ['bounded'] }).remarks, [])
})

test('a Java source file is refused with what to give instead', () => {
  const source = join(fixtures, 'java/com/acme/OrderService.java')
  assert.throws(() => read('OrderService', {}, source), { message: /give the compiled jar/ })
})

test('with isNonNull, only an annotated type allows null', () => {
  const { save } = describe(read('OrderService', { isNonNull: true }))
  assert.deepEqual(save!.match(/\w+: [\w.]+\?/g), ['paidAt: java.util.Date?'])
})

test('a method keeps the key of the earlier file when Java adds an overload', () => {
  const model = read('OrderService', { methods: ['count'] })
  const service = model.services[0]!
  const earlier = { ...model, services: [{ ...service, methods: service.methods.slice(1, 2) }] }
  const earlierSource = writeTypeScript(earlier)
  const keys = (source?: string): string[] => [...chooseKeys(service, source).keys()]
  assert.deepEqual(keys(), ['count_void', 'count_Status', 'count_long_intArray'])
  assert.deepEqual(keys(earlierSource), ['count_void', 'count', 'count_long_intArray'])
  assert.equal(keys(earlierSource.replace('count: ', 'count_void: '))[0], 'count_void_')
  assert.equal(keys(earlierSource.replaceAll("'", '"').replaceAll('\n', '\r\n'))[1], 'count')
  assert.equal(
    keys(earlierSource.replace('OrderService', 'Other').replace('OrderService', 'Other'))[1],
    'count_Status',
  )
})

test('all classes that prevent an import are named, and each can be left untyped', () => {
  using project = new Project()
  const { 'com/acme/lib/Money.class': _money, ...classes } = readFixtureClasses()
  const jar = project.write('api.jar', writeZip(classes))
  const lines = [
    /"com\.acme\.lib\.Money" is not on the class path \(used by com\.acme\.Difficult\.open\)/,
    /"java\.util\.Optional" is a class of the JDK/,
    /"com\.acme\.Difficult\$Nest" has type arguments that never end/,
    /--untyped 'com\.acme\.lib\.Money,java\.util\.Optional,com\.acme\.Difficult\$Nest'/,
  ]
  for (const message of lines) {
    assert.throws(() => read('Difficult', {}, jar), {
      code: 'SETTEE_CONTRACT_MISSING_CLASS',
      message,
    })
  }
  const untyped = ['com.acme.lib.Money', 'java.util.Optional', 'com.acme.Difficult$Nest']
  const model = read('Difficult', { untyped }, jar)
  const tags = 'com.acme.Difficult$Tags?<java.lang.String?>'
  assert.partialDeepStrictEqual(describe(model), {
    open: 'open(deposit: com.acme.lib.Money java.lang.Object?): com.acme.Difficult$Wallet?<balance: java.lang.Object?>',
    tags: `tags(tags: com.acme.Difficult$Tags ${tags}): ${tags}`,
  })
  assert.match(model.remarks.join(), /inherits from "java\.lang\.Comparable" are left out/)
})

test('a missing parent or subclass is never guessed', () => {
  using project = new Project()
  for (const [absent, message] of [
    [/Entity/, /"com\.acme\.Entity" is not on the class path \(used by com\.acme\.Order\)/],
    [/Repository/, /"com\.acme\.Repository" is not on the class path/],
    [/Card|Sepa/, /"com\.acme\.Payment" is abstract, and the class path has no subclass/],
  ] as const) {
    const entries = Object.entries(readFixtureClasses()).filter(([name]) => !absent.test(name))
    const jar = project.write('api.jar', writeZip(Object.fromEntries(entries)))
    assert.throws(() => read('OrderService', {}, jar), message)
  }
})

test('a wrong name is answered with the right ones', () => {
  using classPath = new ClassPath([fixtureJar])
  assert.deepEqual(
    listInterfaces(classPath).map(({ name }) => name.replace('com.acme.', '')),
    ['Difficult', 'Generics', 'Names', 'OrderService', 'Paged', 'Repository'],
  )
  assert.throws(() => readServices(classPath, ['OrderService']), /mean com\.acme\.OrderService\?/)
  assert.throws(() => read('Order'), /it is a class, not an interface/)
  assert.throws(() => read('Paged', { methods: ['lst'] }), /no method "lst"; .* list, find, save/)
})
