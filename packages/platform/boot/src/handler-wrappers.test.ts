import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createApp } from './app.ts'
import { handlerWrappersOf, HandlerWrappers, wrapHandlers } from './handler-wrappers.ts'
import type { HandlerWrapper, WrappedHandler } from './handler-wrappers.ts'
import { defineModule } from './module.ts'

const handler: WrappedHandler = {
  kind: 'job',
  name: 'mail',
  id: 'a',
  attempt: 1,
  isLastAttempt: false,
  payload: 'acme',
}

function run(wrapper: HandlerWrapper, work: () => unknown) {
  const wrappers = new HandlerWrappers()
  wrappers.add(wrapper)
  return wrappers.run(handler, work)
}

it('wrappers nest in the order of use, before and after the module of the handlers', async (t) => {
  const path = new AsyncLocalStorage<string>({ defaultValue: '' })
  const enter = (name) => wrapHandlers((_, next) => path.run(`${path.getStore()}/${name}`, next))
  let wrappers
  const worker = defineModule({
    name: 'worker',
    summary: '',
    create: (ctx) => ((wrappers = handlerWrappersOf(ctx)), {}),
  })
  const app = await createApp({ name: 'a' })
    .use(enter('outer'))
    .use(worker)
    .use(enter('inner'))
    .start()
  t.after(() => app.stop())
  assert.equal(await wrappers.run(handler, () => path.getStore()), '/outer/inner')
})

it('the outcome is that of the handler, whatever the wrapper returns, catches or forgets', async () => {
  const wrappers: HandlerWrapper[] = [
    (_, next) => next().catch(() => 'swallowed'),
    (_, next) => void next(),
    (_, next) => next().then(() => 'replaced'),
    (_, next) => next().then(next, next),
  ]
  for (const wrapper of wrappers) {
    let calls = 0
    assert.equal(await run(wrapper, () => nextTurn(++calls)), 1)
    const fail = () => nextTurn(++calls).then(() => Promise.reject(new Error('down')))
    await assert.rejects(run(wrapper, fail), /down/)
    assert.equal(calls, 2)
  }
})

it('the error of a wrapper fails the attempt, once the handler has ended', async () => {
  let hasEnded = false
  const wrapper = (_, next) => (void next(), Promise.reject(new Error('no tenant')))
  await assert.rejects(
    run(wrapper, async () => (hasEnded = await nextTurn(true))),
    /no tenant/,
  )
  assert.ok(hasEnded)
})

it('an attempt fails if the wrapper does not call next, and a late call runs nothing', async () => {
  let late
  const mistake = { code: 'SETTEE_BOOT_BAD_OPTION' }
  await assert.rejects(
    run((_, next) => void (late = next), assert.fail),
    mistake,
  )
  await assert.rejects(late(), mistake)
})
