/** Runs the guide's own code for pino and for Nest's logger, and compares their trace id with the request's. */
import assert from 'node:assert/strict'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'

const root = join(import.meta.dirname, '../../../..')
const guide = readFileSync(join(root, 'docs/guides/tracing.md'), 'utf8')
const traceId = '4bf92f3577b34da6a3ce929d0e0e4736'

const program = `
  import { Logger, Module } from '@nestjs/common'
  import { NestFactory } from '@nestjs/core'
  import Fastify from 'fastify'
  import { createApp, withBusinessKey } from 'settee'
  import { setteeFastify } from 'settee/http/fastify'
  import { currentLogFields } from 'settee/observe/log'
  import { testApp } from 'settee/testing'
  import { logger } from './pino-logger.mts'
  import { TracedLogger } from './traced-logger.mts'

  class AppModule {}
  Module({})(AppModule)
  const nest = await NestFactory.create(AppModule, { logger: new TracedLogger({ json: true }) })
  const tested = await testApp(createApp({ name: 'shop' }))
  const fastify = ${/`(Fastify\(\{ logger.*?)`/.exec(guide)?.[1]}
  await fastify.register(setteeFastify, { context: tested.app.context })
  fastify.get('/', (request) =>
    withBusinessKey('order-1', async () => {
      await new Promise(setImmediate)
      logger.info({ cents: 5 }, 'from pino')
      request.log.info('from fastify')
      new Logger('Orders').log('from nest')
      return {}
    }),
  )
  await fastify.inject({ url: '/', headers: { traceparent: '00-${traceId}-00f067aa0ba902b7-01' } })
  logger.info('from outside')
  await fastify.close()
  await nest.close()
  await tested.stop()`

test("pino, Fastify's logger and Nest's logger print the trace id of the request", async (t) => {
  const cwd = createTemporaryFolder(t)
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
  for (const [, name, code] of guide.matchAll(/^\/\/ src\/(\S+-logger)\.ts\n([^]*?)^```/gm)) {
    writeFileSync(join(cwd, `${name}.mts`), code!)
  }
  writeFileSync(join(cwd, 'main.mjs'), program)
  const { code, stdout, stderr } = await startNode(t, ['main.mjs'], { cwd }).ended
  assert.equal(code, 0, stderr)

  const lines = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
  const lineOf = (text: string) => lines.find((line) => (line['msg'] ?? line['message']) === text)!
  for (const text of ['from pino', 'from fastify', 'from nest']) {
    assert.equal(lineOf(text)['trace_id'], traceId, text)
    assert.match(String(lineOf(text)['span_id']), /^[\da-f]{16}$/)
    assert.equal(lineOf(text)['business_key'], 'order-1')
  }
  // pino adds a line's values to the object that its mixin returns.
  assert.equal(lineOf('from pino')['cents'], 5)
  assert.equal(lineOf('from fastify')['cents'], undefined)
  assert.equal(lineOf('from outside')['trace_id'], undefined)
})
