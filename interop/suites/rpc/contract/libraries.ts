/**
 * Imports an interface that uses MyBatis-Plus, Spring Data, Guava and records, and compares each
 * value's way from Java through TypeScript to Java with its way from Java to Java.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { decodeHessian, encodeHessian, type HessianDialect, type JavaType } from '@settee/hessian'
import { buildJava, JavaError, startJava, textIn } from '@settee/interop/java'
import type { JavaBuild, JavaProgram } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { isSetteeError } from '@settee/kit'
import { findJavaSignature } from '@settee/rpc/java'
import { loadContracts } from '../../../../packages/calls/contract/src/load-contracts.ts'
import { fixtures, Project } from '../../../../packages/calls/contract/test/support/project.ts'
import {
  betterResults,
  expectedRemarks,
  findDifference,
  type Outcome,
} from './library-differences.ts'

const javaProject = join(import.meta.dirname, '../../../java/libraries')
const serializers: Readonly<Record<HessianDialect, string>> = {
  dubbo: 'Dubbo 3.3.7',
  sofa3: 'SOFARPC 5.13.2',
  sofa4: 'SOFARPC 5.13.2 with sofa-hessian 4.0.4',
}
const jvmArguments = [
  '-Xmx128m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-Dfile.encoding=UTF-8',
  ...['util', 'math', 'time', 'util.concurrent'].map(
    (name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`,
  ),
]

export function build(): JavaBuild {
  return buildJava(javaProject, 'default')
}

export async function runTestSet(report: Report, { capture }: TestSetOptions): Promise<void> {
  using project = new Project()
  const { classPath, target } = build()
  const group = report.group('libraries')
  const jars = ['guava-33.5.0-jre', 'spring-data-commons-4.2.0']
    .concat('mybatis-plus-core-3.5.18', 'mybatis-plus-extension-3.5.18')
    .map((name) => join(target, 'lib', `${name}.jar`))
  const words = [join(target, 'classes'), ...jars, 'settee.interop.libraries.Values']
  const imported = await project.settee(['contract', 'import', ...words])
  assert.equal(imported.status, 0, imported.stderr)
  const source = readFileSync(project.pathOf('values.ts'), 'utf8')
  await group.check('the import prints what it drops, and writes it into the file', async () => {
    for (const remark of expectedRemarks) {
      assert.match(imported.stderr, remark)
      assert.match(source.replaceAll('// NOTE ', ''), remark)
    }
  })
  await group.check('the contract passes a strict type check', async () => {
    const { stdout, status } = await project.checkTypes(['values.ts'])
    assert.deepEqual([stdout, status], ['', 0])
  })
  const [contract] = await loadContracts(project.pathOf('values.ts'))
  const types = Object.entries(contract!.methods).map(
    ([name, method]) => [name, findJavaSignature(method)!.returnType] as const,
  )
  const recording: string[] = []
  // The two releases of sofa-hessian have the same classes, so they cannot share a JVM.
  for (const dialects of [['dubbo', 'sofa3'], ['sofa4']] as const) {
    const first = dialects[0] === 'sofa4' ? `${join(target, 'sofa4', '*')}:` : ''
    const peer = await startJava({
      build: { classPath: first + classPath, target },
      mainClass: 'settee.interop.libraries.LibrariesPeer',
      arguments: dialects,
      logFile: join(target, `${dialects[0]}.log`),
      jvmArguments,
    })
    try {
      for (const dialect of dialects) {
        await group.check(`${serializers[dialect]}: round trips equal those of Java`, () =>
          compareAll(peer, dialect, types, recording),
        )
        await group.check(
          `${serializers[dialect]}: a Timestamp from a list fits a Date field`,
          () => checkMovedTimestamp(peer, dialect, new Map(types)),
        )
      }
    } finally {
      await peer.stop()
    }
  }
  if (capture) writeFileSync(join(fixtures, 'library-values.txt'), recording.join(''))
  if (capture) writeFileSync(join(fixtures, 'library-values.ts.txt'), source)
}

async function compareAll(
  peer: JavaProgram,
  dialect: HessianDialect,
  types: readonly (readonly [string, JavaType])[],
  recording: string[],
): Promise<string> {
  const failures: string[] = []
  const counts = new Map<string, number>()
  for (const [name, type] of types) {
    const trips = await makeTrips(peer, dialect, name, type)
    const outcome = compare(trips, betterResults[`${dialect} ${name}`])
    const expected = findDifference(dialect, name) ?? 'same'
    counts.set(outcome, (counts.get(outcome) ?? 0) + 1)
    if (outcome !== expected) {
      const { original, direct, throughSettee } = trips
      const texts = [original, direct, throughSettee].map(String).join('\n  ')
      failures.push(`${name}: "${outcome}" instead of "${expected}"\n  ${texts}`)
    } else if (trips.sentHex !== undefined && outcome !== 'fail in Java') {
      const sent = trips.sentHex === trips.hex ? '' : ` ${trips.sentHex}`
      recording.push(`${dialect} ${name} ${trips.hex}${sent}\n`)
    }
  }
  assert.ok(failures.length === 0, failures.join('\n'))
  return [...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', ')
}

/** Dubbo itself never sends a `Timestamp` in such a field, so no round trip covers this. */
async function checkMovedTimestamp(
  peer: JavaProgram,
  dialect: HessianDialect,
  types: ReadonlyMap<string, JavaType>,
): Promise<void> {
  const written = await peer.request('write', { dialect, name: 'sqlDates' })
  const bytes = Buffer.from(textIn(written, 'hex'), 'hex')
  const [date] = decodeHessian(bytes, dialect, types.get('sqlDates')) as Date[]
  const hex = encodeHessian({ date }, dialect, types.get('fields')).toString('hex')
  const read = await peer.request('read', { dialect, name: 'fields', hex })
  assert.match(textIn(read, 'text'), /Timestamp\(Long 1001,/)
}

/** Java's descriptions of a value. A way that has failed has its error instead. */
interface Trips {
  readonly original: string | Error
  readonly direct?: string | Error
  readonly throughSettee?: string | Error
  readonly hex?: string
  readonly sentHex?: string
}

async function makeTrips(
  peer: JavaProgram,
  dialect: HessianDialect,
  name: string,
  type: JavaType,
): Promise<Trips> {
  const written = await peer.request('write', { dialect, name }).catch(toJavaError)
  if (written instanceof Error) return { original: written }
  const read = (hex: string): Promise<string | Error> =>
    peer.request('read', { dialect, name, hex }).then((one) => textIn(one, 'text'), toJavaError)
  const hex = textIn(written, 'hex')
  const trips = { original: textIn(written, 'text'), direct: await read(hex), hex }
  let sentHex: string
  try {
    const value = decodeHessian(Buffer.from(hex, 'hex'), dialect, type)
    sentHex = encodeHessian(value, dialect, type).toString('hex')
  } catch (error) {
    if (!isSetteeError(error)) throw error
    return { ...trips, throughSettee: error }
  }
  return { ...trips, sentHex, throughSettee: await read(sentHex) }
}

function toJavaError(error: unknown): Error {
  if (error instanceof JavaError) return error
  throw error
}

function compare({ original, direct, throughSettee }: Trips, betterResult?: string): Outcome {
  if (typeof original !== 'string' || typeof direct !== 'string') {
    const isRefused = throughSettee !== undefined && isSetteeError(throughSettee)
    return isRefused ? 'fail in Java, and are refused' : 'fail in Java'
  }
  if (typeof throughSettee !== 'string') return 'worse'
  const toContent = (text: string): string => text.replaceAll(/«.*?»/g, '')
  if (throughSettee === direct) {
    return toContent(direct) === toContent(original) ? 'same' : 'changed as in Java'
  }
  if (toContent(throughSettee) === toContent(direct)) return 'equal in another class'
  const isBetter = toContent(throughSettee) === toContent(betterResult ?? original)
  return isBetter ? 'better than in Java' : 'worse'
}
