/** `settee contract import` and `export` against the JDK's `javac` and `jar`. */
import assert from 'node:assert/strict'
import { copyFileSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import {
  fixtureJar,
  fixtures,
  Project,
} from '../../../../packages/calls/contract/test/support/project.ts'
import type { Outcome } from '../../../../packages/calls/contract/test/support/project.ts'
import {
  describeModule,
  readClasses,
} from '../../../../packages/calls/contract/test/support/readers.ts'

/** A contract as a TypeScript team writes it, with what an import never produces. */
const writtenContract = `
import { defineContract } from 'settee/rpc'
import { java, javaMethod } from 'settee/rpc/java'

const page = (item) => java.bean('shop.Page', { items: java.list(item), total: java.long })
const text = java.bean('shop.String', { value: java.string, Value: java.chars, at: java.instant })
export const shopContract = defineContract('shop.api.Shop', {
  texts: javaMethod({ parameters: [java.int, java.array(java.bytes)], returns: page(text) }),
  ids: javaMethod({ parameters: [java.erased('java.io.Serializable', text)], returns: page(java.long) }),
  tags: javaMethod({
    parameters: { any: java.erased('java.lang.Number', java.object), error: java.throwable },
    returns: java.array(java.nullable(java.array(java.set(java.uuid, 'shop.Tags')))),
    throws: ['java.io.IOException', 'shop.Closed', java.exception('shop.SoldOut', { text })],
  }),
  watch: javaMethod({ parameters: { sku: java.string }, returns: text, streams: 'response' }),
  chat: javaMethod({ parameters: [text], returns: java.Long, streams: 'both' }),
})

// An import would give other types for these, such as an untyped returned exception.
const base = java.bean('shop.Event', { id: java.long })
const events = java.subclasses('shop.Event', [base, java.bean('shop.Paid', { ...base.fields, text })])
const reason = java.enum('shop.StockReason', ['SOLD_OUT'])
const reasons = java.subclasses('shop.Reason', [java.enumObject('shop.StockReason', reason)])
export const unimportedContract = defineContract('Events', {
  fail: javaMethod({ parameters: [events], returns: java.exception('shop.SoldOut', { text }) }),
  explain: javaMethod({ parameters: [reason, java.withSubclasses(base, [])], returns: reasons }),
})
`

export async function runTestSet(report: Report, { capture }: TestSetOptions): Promise<void> {
  using project = new Project()
  const group = report.group('contract')
  await group.check('the fixture matches its sources', async () => {
    await compile(project, join(fixtures, 'java'), 'classes')
    const options = ['--no-manifest', '--date', '2026-01-01T00:00:00Z', '-C', 'classes', '.']
    await succeed(project.run('jar', ['--create', '--file', 'acme.jar', ...options]))
    if (capture) copyFileSync(project.pathOf('acme.jar'), fixtureJar)
    assert.deepEqual(readClasses(project.pathOf('acme.jar')), readClasses(fixtureJar))
  })
  await group.check('exported sources compile, and import as the same contracts', async () => {
    const names = ['com.acme.OrderService', 'com.acme.Names']
    await succeed(project.settee(['contract', 'import', fixtureJar, ...names, '--out', 'acme.ts']))
    project.write('all.ts', `export * from './acme.ts'\n${writtenContract}`)
    await succeed(project.settee(['contract', 'export', 'all.ts']))
    project.write(
      'java/org/apache/dubbo/common/stream/StreamObserver.java',
      'package org.apache.dubbo.common.stream; public interface StreamObserver<T> {}',
    )
    await compile(project, project.pathOf('java'), 'exported')
    const words = ['exported', ...names, 'shop.api.Shop', '--out', 'again.ts']
    await succeed(project.settee(['contract', 'import', ...words]))
    const describeAll = (file: string) => describeModule(project.pathOf(file))
    assert.deepEqual(await describeAll('again.ts'), (await describeAll('all.ts')).slice(0, -1))
    assert.match(readFileSync(project.pathOf('again.ts'), 'utf8'), /interface ShopPage<T> /)
  })
}

async function compile(project: Project, sources: string, output: string): Promise<void> {
  const jvmOptions = ['-J-XX:TieredStopAtLevel=1', '-J-XX:+UseSerialGC']
  const options = ['-encoding', 'UTF-8', '--release', '25', '-parameters', '-g:none', '-d', output]
  const files = globSync('**/*.java', { cwd: sources }).map((name) => join(sources, name))
  await succeed(project.run('javac', [...jvmOptions, ...options, ...files]))
}

async function succeed(running: Promise<Outcome>): Promise<void> {
  const { status, stdout, stderr } = await running
  assert.equal(status, 0, stdout + stderr)
}
