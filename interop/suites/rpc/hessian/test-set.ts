/** Every supported Java type, in both directions, with the real library of each Hessian dialect. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  decodeHessian,
  encodeHessian,
  HessianReader,
  java,
  JavaException,
  type HessianDialect,
} from '@settee/hessian'
import { quickStart, buildJava, startJava, textIn, type JavaProgram } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { samples } from './samples.ts'

const project = join(import.meta.dirname, '../../../java/hessian')
const fixture = join(
  import.meta.dirname,
  '../../../../packages/codecs/hessian/test/fixtures/hessian-lite.txt',
)

interface Library {
  readonly name: string
  readonly version: string
  /** Samples that the library cannot read even from its own bytes. */
  readonly cannotRead: readonly string[]
  /** Samples of which the library changes the classes, such as Short to Integer in a list. */
  readonly changes: readonly string[]
}

const boxes = ['floats', 'shorts', 'bytes']
const libraries: Readonly<Record<HessianDialect, Library>> = {
  sofa3: {
    name: 'sofa-hessian',
    version: '3.5.5',
    cannotRead: ['record'],
    changes: [...boxes, 'enum sets'],
  },
  sofa4: { name: 'sofa-hessian', version: '4.0.4', cannotRead: ['record'], changes: [] },
  dubbo: { name: 'hessian-lite', version: '4.0.5', cannotRead: [], changes: boxes },
}
const dialects = Object.keys(libraries) as HessianDialect[]

const jvmArguments = [
  '-Xmx128m',
  ...quickStart,
  ...['util', 'math', 'time', 'util.concurrent.atomic'].map(
    (name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`,
  ),
]

export function build(): void {
  for (const dialect of dialects) buildJava(project, dialect)
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  for (const dialect of dialects) {
    const { name, version } = libraries[dialect]
    const javaBuild = buildJava(project, dialect)
    const peer = await startJava({
      build: javaBuild,
      mainClass: 'settee.interop.HessianPeer',
      arguments: [`${dialect === 'dubbo' ? 'com.alibaba.' : ''}com.caucho.hessian.io`],
      logFile: join(javaBuild.target, 'peer.log'),
      jvmArguments,
    })
    try {
      report.peer(name, version)
      const group = report.group(`${name} ${version}`)
      await group.check('Settee reads what Java writes', () =>
        forEachSample((sample) => checkReading(peer, dialect, sample)),
      )
      await group.check('Java reads what Settee writes', () =>
        forEachSample((sample) => checkWriting(peer, dialect, sample)),
      )
      if (options.capture && dialect === 'dubbo') await capture(peer)
    } finally {
      await peer.stop()
    }
  }
}

async function forEachSample(check: (name: string) => Promise<void>): Promise<string> {
  const failures = new Map<string, unknown>()
  for (const name of Object.keys(samples)) {
    await check(name).catch((error: unknown) => failures.set(name, error))
  }
  if (failures.size > 0)
    throw new AggregateError(failures.values(), [...failures.keys()].join(', '))
  return `${Object.keys(samples).length} samples`
}

async function writeInJava(peer: JavaProgram, name: string): Promise<Buffer> {
  return Buffer.from(textIn(await peer.request('write', { name }), 'hex'), 'hex')
}

async function checkReading(
  peer: JavaProgram,
  dialect: HessianDialect,
  name: string,
): Promise<void> {
  const [type, value] = samples[name]!
  if (dialect === 'sofa4' && name === 'record') {
    return assert.rejects(writeInJava(peer, name), /can't get field offset on a record/)
  }
  const bytes = await writeInJava(peer, name)
  const reader = new HessianReader(bytes, 0, bytes.length, dialect)
  reader.skip()
  assert.equal(reader.offset, bytes.length)
  if (dialect === 'sofa4' && name === 'List.of') {
    return assert.throws(() => decodeHessian(bytes, dialect, type), /has dropped its elements/)
  }
  // In the final format, Java cuts a large byte array wherever its own buffer is full.
  if (dialect === 'sofa3' || name !== 'large byte array') {
    assert.deepEqual(encodeHessian(decodeHessian(bytes, dialect), dialect), bytes)
  }
  const read = decodeHessian(bytes, dialect, type)
  if (type === java.object) assert.equal((read as unknown[]).at(-1), (read as unknown[]).at(-2))
  else assert.deepEqual(read, value)
  if (read instanceof JavaException) assert.match(read.javaStack[0]!, /addObjects\(\w+\.java:\d+\)/)
}

async function checkWriting(
  peer: JavaProgram,
  dialect: HessianDialect,
  name: string,
): Promise<void> {
  const { cannotRead, changes } = libraries[dialect]
  const [type, value] = samples[name]!
  const readInJava = (bytes: Buffer) => peer.request('read', { name, hex: bytes.toString('hex') })
  if (cannotRead.includes(name)) {
    const own = await writeInJava(peer, name)
      .then(readInJava)
      .catch(() => undefined)
    return assert.ok(own === undefined || own['found'] !== own['expected'], 'Java can read it now')
  }
  const answer = await readInJava(encodeHessian(value, dialect, type))
  const expected = changes.includes(name)
    ? textIn(await readInJava(await writeInJava(peer, name)), 'found')
    : textIn(answer, 'expected').replace('ImmutableCollections$List12', 'ArrayList')
  assert.equal(answer['found'], expected)
}

async function capture(peer: JavaProgram): Promise<void> {
  let text = ''
  for (const name of Object.keys(samples)) {
    const bytes = await writeInJava(peer, name)
    if (bytes.length < 1000) text += `${name} ${bytes.toString('hex')}\n`
  }
  writeFileSync(fixture, text)
}
