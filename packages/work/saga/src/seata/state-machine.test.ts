import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { matcherOf } from './exceptions.ts'
import { stateMachine, type StateMachineOptions } from './state-machine.ts'
import {
  catching,
  choice,
  drawn,
  ends,
  input,
  machineOf,
  machines,
  sub,
  trials,
  type States,
} from '../../test/support/seata/machines.ts'
import { graphOf, ScriptedRun } from '../../test/support/seata/scripted-run.ts'
import { lineOf, scenariosFile, scenariosOf } from '../../test/support/seata/scenarios.ts'

const pay = { CompensateState: 'refund' }
const Loop = { Collection: '$.[items]' }
const play = (
  states: States,
  script = '',
  given: object = input,
  options: StateMachineOptions = {},
) =>
  new ScriptedRun(graphOf(machineOf('it', states), { machines, ...options }), script, {
    ...given,
  }).run()
const summaryOf = ({ names, status }: ScriptedRun) => `${names}: ${status}`
const whyOf = ({ sagaLog }: ScriptedRun) => sagaLog.entries.findLast((one) => 'why' in one)!.why

it("each scenario has the result that was recorded in the comparison with Seata's engine", () => {
  const recorded = readFileSync(scenariosFile, 'utf8').trimEnd().split('\n')
  for (const trial of trials) {
    const graph = graphOf(trial.machine, { machines })
    for (const scenario of scenariosOf(graph, input, trial))
      assert.equal(lineOf(graph.name, scenario), recorded.shift()!.split(' # ')[0])
  }
  assert.deepEqual(recorded, [])
})

it('after a crash in any call and a compensate action, every step that may have run is compensated', () => {
  let count = 0
  for (const trial of trials) {
    const graph = graphOf(trial.machine, { machines })
    if (!/^(calls|each|asksHow)/.test(graph.name)) continue
    for (const scenario of scenariosOf(graph, input, { ...trial, depth: 1 })) {
      const { entries } = scenario.play.sagaLog
      for (const [i, { is }] of entries.entries()) {
        if (is !== 'begin' || scenario.isGivenUp) continue
        const heir = new ScriptedRun(graph, '', input)
        for (const entry of entries.slice(0, i + 1)) heir.sagaLog.add(entry)
        assert.equal(heir.run({ order: 'compensate' }).status, 'compensated')
        const changes = [...heir.sagaLog.slots].filter(
          ([key, { attempts, ending }]) =>
            attempts > 0 && ending?.status !== 'failed' && !key.endsWith('!undo'),
        )
        for (const [key] of changes) {
          assert.equal(heir.sagaLog.slots.get(`${key}!undo`)?.ending?.status, 'succeeded', key)
          count++
        }
      }
    }
  }
  assert.ok(count > 100)
})

it('an attempt with an unknown outcome is compensated, even if a rule marks a later attempt FA', () => {
  const Status = {
    '#root != null && [ok]': 'SU',
    '#root == null || !([ok])': 'FA',
    '$Exception{java.lang.IllegalArgumentException}': 'FA',
  }
  const Retry = [{ IntervalSeconds: 1, MaxAttempts: 1, BackoffRate: 1 }]
  const step = { ...pay, Status, Retry, ...catching('undo'), Next: 'undo' }
  for (const more of [{}, { Loop }]) {
    const refunds = (script: string) =>
      play({ pay: { ...step, ...more }, ...ends }, script, { items: [1] }).names.includes('refund')
    assert.deepEqual(['tf', 't0', 'ty', 'x', 'f', 'y'].map(refunds), [
      true,
      true,
      true,
      true,
      false,
      false,
    ])
  }
})

it('the changes of a called machine are compensated, even if its status is FA', () => {
  const callsOf = (inner: States, more: object, script = '') =>
    play({ call: sub('inner', { ...more, Next: 'undo' }), ...ends }, script, input, {
      machines: [machineOf('inner', inner)],
    }).names
  assert.equal(callsOf({ pay }, { Status: { '#root != null': 'FA' } }), 'pay refund')
  const fallback = {
    pay: { ...pay, ...catching('undo') },
    undo: { Type: 'CompensationTrigger', Next: 'borrow' },
    borrow: { CompensateState: 'repay' },
  }
  assert.equal(callsOf(fallback, {}, 'x'), 'pay refund borrow repay')
  assert.equal(callsOf(fallback, { CompensateState: 'undoAll' }, 'x'), 'pay refund borrow repay')
})

it('network errors match the corresponding Java exceptions', () => {
  const names = [
    'net.Connect',
    'net.SocketTimeout',
    'util.concurrent.Timeout',
    'net.Socket',
    'io.IO',
  ]
  const table = {
    'net.Connect net.Socket io.IO': 'ECONNREFUSED SETTEE_RPC_UNREACHABLE SETTEE_RPC_NO_PROVIDER',
    'net.Socket io.IO': 'ECONNRESET EPIPE UND_ERR_SOCKET SETTEE_RPC_CONNECTION_LOST',
    'net.SocketTimeout util.concurrent.Timeout io.IO':
      'TimeoutError UND_ERR_CONNECT_TIMEOUT UND_ERR_HEADERS_TIMEOUT UND_ERR_BODY_TIMEOUT SETTEE_RPC_TIMEOUT SETTEE_SAGA_TIMEOUT',
  }
  for (const [fitting, codes] of Object.entries(table)) {
    for (const code of codes.split(' '))
      assert.equal(
        names.filter((one) => matcherOf([`java.${one}Exception`], {})({ code })).join(' '),
        fitting,
      )
  }
  assert.equal(
    summaryOf(play({ pay: { Retry: [{ MaxAttempts: 3 }] } }, 'ctx')),
    'pay pay pay: failed',
  )
})

it('Retry pauses as in Seata, and half an hour compensates unless the strategy is Forward', () => {
  const states = {
    pay: { ...pay, Retry: [{ IntervalSeconds: 400, MaxAttempts: 3, BackoffRate: 1.5 }] },
  }
  const ran = ['Compensate', 'Forward'].map((RecoverStrategy) => {
    const one = new ScriptedRun(graphOf(machineOf('it', states, { RecoverStrategy })), 'ttt').run()
    return [
      summaryOf(one),
      ...one.sagaLog.entries.filter(({ is }) => is === 'begin').map(({ at }) => at / 1000),
    ]
  })
  assert.deepEqual(ran, [
    ['pay pay pay refund: compensated', 0, 400, 1000, 1800],
    ['pay pay pay pay: succeeded', 0, 400, 1000, 2200],
  ])
  assert.equal(play({ pay: { Retry: [{ MaxAttempts: 2 }] } }, 'tt').now, 0)
  assert.equal(play({ pay: { Retry: [{ MaxAttempts: 2, IntervalSeconds: 1 }] } }, 'tt').now, 1000)
})

it('a refused call had no effect; one that timed out or follows an unknown outcome may have had one', () => {
  const Retry = [{ Exceptions: ['IllegalStateException', 'SETTEE_SAGA_REFUSED'], MaxAttempts: 1 }]
  const run = (script: string, Status = {}) =>
    summaryOf(play({ pay: { ...pay, Retry, Status, ...catching('undo') }, ...ends }, script))
  assert.equal(run('R'), 'pay: failed')
  assert.equal(run('xR'), 'pay pay refund: compensated')
  assert.equal(run('xc'), 'pay pay refund: compensated')
  assert.equal(run('T', { '#root == null': 'FA' }), 'pay refund: compensated')
  assert.equal(run('c', { '$Exception{java.lang.Throwable}': 'UN' }), 'pay refund: compensated')
  assert.equal(run('y', { '[ok]': 'FA' }), 'pay refund: compensated')
})

it('an operator can retry a step immediately, or skip it with a result', () => {
  const states = { pay: { ...pay, Next: 'notify' }, notify: { Input: ['$.[receipt]'] } }
  const forward = play(states, 'x').run({ order: 'forward', key: 'pay' })
  assert.deepEqual([summaryOf(forward), forward.now], ['pay pay notify: succeeded', 0])
  const skipped = play(states, 'x').run({ order: 'skip', key: 'pay', value: { receipt: 7 } })
  assert.deepEqual([skipped.calls, skipped.status], [[['pay'], ['notify', 7]], 'succeeded'])
})

it('a machine that has compensated itself restarts under new keys, with backoff', () => {
  const one = play(
    { pay: { ...pay, Next: 'buy' }, buy: sub('careful', { Input: [input] }) },
    '.x.x',
  )
    .run()
    .run()
  assert.deepEqual([one.status, one.now], ['succeeded', 3000])
  assert.ok(one.sagaLog.slots.has('buy[2]/hold'))
})

it('a loop respects Parallel, stays complete, and retries or compensates all failed items', () => {
  const items = Array.from({ length: 9 }, (_, i) => i)
  const run = (script: string, more = {}) =>
    play(
      {
        pay: {
          ...pay,
          Loop: { ...Loop, Parallel: 3, CompletionCondition: '[nrOfCompletedInstances] == 2' },
          ...more,
        },
        ...ends,
      },
      script,
      { items },
    )
  assert.deepEqual([summaryOf(run('')), run('').mostAtOnce], ['pay pay pay pay: succeeded', 3])
  assert.equal(summaryOf(run('x.x').run()), 'pay pay pay pay pay pay: succeeded')
  const Catch = [...catching('done', 'IllegalStateException').Catch, ...catching('undo').Catch]
  assert.equal(summaryOf(run('xc', { Catch })), 'pay pay pay refund refund: compensated')
  assert.equal(whyOf(run('yx', catching('fail', 'IllegalStateException'))), 'NO: not bought')
  assert.equal(summaryOf(run('ccc')), 'pay pay pay: failed')
  assert.equal(play({ pay: { Loop } }).mostAtOnce, 1)
})

it('an error in the definition is not caught, is described, and loses no change', () => {
  const big = 'x'.repeat(40_000)
  const cases: [States[string], string, RegExp, object?][] = [
    [{ Input: ['$.[no].x'] }, ': failed', /in "\$.\[no\].x", null has no x/],
    [{ Output: { a: '$.[no].x' } }, 'pay: forward', /null has no x/],
    [{ ServiceMethod: 'toString' }, ': failed', /no pay.toString\(\)/],
    [{ Loop }, ': failed', /null is not a list/],
    [{ Loop }, ': failed', /500 items, not 501/, { items: Array.from({ length: 501 }) }],
    [
      { Loop: { ...Loop, CompletionCondition: '[nrOfCompletedInstances] > 0 && [no]' } },
      'pay: forward',
      /neither/,
      input,
    ],
    [sub('plain', { Input: [1] }), ': failed', /number is not a map/],
    [
      sub('plain', { Input: [input], Output: { a: big, b: big } }),
      'hold pay: forward',
      /exceeds \d+ bytes/,
    ],
  ]
  for (const [more, scenario, why, given = {}] of cases) {
    const one = play({ pay: { ...pay, ...catching('undo'), ...more }, ...ends }, '', given)
    assert.equal(summaryOf(one), scenario)
    assert.match(whyOf(one), why)
  }
  const refund = { Type: 'CompensateSubMachine', Input: ['$.[no].x'] }
  const stuck = play({
    buy: sub('plain', { ...pay, Input: [input], Next: 'undo' }),
    refund,
    ...ends,
  })
  assert.match(stuck.decision.problem!.message, /null has no x; undo it manually/)
})

it('$Sequence is the same in each attempt, and the compensation knows it', () => {
  const Input = ['$Sequence.KEY|SIMPLE', ['$Sequence.KEY|SIMPLE'], '$.[_business_key_]']
  const one = play({ pay: { ...pay, Input }, refund: { Input: ['$.[pay_business_key_]'] } }, 'xx')
  const first = [
    'pay',
    'fe78cdfdc7393e5e74c992d3b8785fe0',
    ['78cf4b7b3024725b9ea93a2506fa9ebf'],
    'order-1',
  ]
  assert.deepEqual(one.run().run({ order: 'compensate' }).calls, [
    first,
    first,
    ['refund', first[1]],
  ])
})

it('the failure of a step with IsAsync is logged', async () => {
  const { warnings } = play({ notify: { IsAsync: true } }, 'x')
  await setImmediate()
  assert.equal(warnings.length, 1)
})

it('a Java exception matches errors by name, class, code or a custom matcher', () => {
  class NoFundsError extends Error {}
  const fits = (name: string, error: unknown) =>
    matcherOf([name], { 'a.Odd': (one) => one === 1 })(error)
  assert.ok(fits('com.bank.Account$NoFundsException', new (class extends NoFundsError {})()))
  assert.ok(
    fits('a.B', { code: 'a.B' }) && fits('a.Odd', 1) && fits('java.lang.Exception', undefined),
  )
  assert.ok(fits('java.io.IOException', new Error('', { cause: { code: 'ECONNRESET' } })))
  assert.ok(
    !fits('a.Odd', { name: 'Odd' }) && !fits('a.Exception', new Error()) && !fits('toString', null),
  )
})

it('an unsupported definition is refused with its position and name', () => {
  const many = (length: number) =>
    Object.fromEntries(Array.from({ length }, (_, i) => [`s${i}`, { Type: 'Succeed' }]))
  const of = (state: States[string], head = {}) => machineOf('it', { a: state }, head)
  const cases: [string | object, string][] = [
    [of({ Type: 'ScriptTask' }), 'JSON:6:5: a: Type: ScriptTask is not supported; make its script'],
    [of({ Input: ['$Groovy{1}'] }), 'JSON:6:5: a: in "$Groovy{1}", $Groovy is not supported'],
    [of({ Output: { id: '$Sequence.A|B' } }), '$Sequence is not supported here'],
    [of(choice('[_business_key_] == 1', 'a')), '_business_key_ is not supported here'],
    [of({ Next: 'b' }), 'a: there is no state "b"'],
    [of({}, { StartState: 'b' }), 'JSON: there is no state "b"'],
    [of({}, { Name: 'a b' }), 'JSON: the name of a saga'],
    [
      of({ CompensationState: 'b' }),
      'a: "CompensationState" is unknown; did you mean "CompensateState"?',
    ],
    [of({ Extensions: { kind: 'pivot' } }), 'Extensions: "kind" is unknown; did you mean "Kind"?'],
    [
      of({ ...pay, Extensions: { Kind: 'pivot' } }),
      'the Kind is pivot, but the state has a CompensateState',
    ],
    [of({ Extensions: { Kind: 'compensable' } }), 'but the state has no CompensateState'],
    [
      of({ Extensions: { Kind: 'query', Money: 'debit' } }),
      'a query must not set IsForUpdate or Money',
    ],
    [of({ ServiceName: '' }), 'with ServiceName and ServiceMethod'],
    [of({ ServiceMethod: '' }), 'with ServiceName and ServiceMethod'],
    [of({ Retry: [{}] }), 'Retry.0.MaxAttempts is missing'],
    [of({ Retry: [{ MaxAttempts: 101 }] }), '<=100 '],
    [of({ Loop: { ...Loop, Parallel: 0 } }), 'Loop.Parallel'],
    [of({ Type: 'CompensateSubMachine' }), 'can only be the CompensateState'],
    [of(sub('it')), '"it" calls itself'],
    [of(sub('other')), 'one state machine named "other" must be provided, not 0'],
    [of(sub('plain', { Extensions: { Money: 'debit' } })), 'must be set on the steps of "plain"'],
    [machineOf('it', { 'a/b': {} }), 'none of / #'],
    [machineOf('it', many(501)), 's500: a saga has at most 500'],
    [
      '{"Name":"it","StartState":"a","States":{"a":{"Comment":"\\"}"},\n "a":{}}}',
      'JSON:2:2: the key "a" is given twice',
    ],
    ['{\n,}', 'JSON:2:1: this is not valid JSON'],
    ['null', 'JSON: it must hold one JSON object'],
    ['{}', 'JSON: Name is missing'],
    [new URL('none.json', import.meta.url), 'none.json cannot be read: ENOENT'],
    [{ ...drawn, nodes: drawn.nodes.slice(1) }, 'ends at "#start", which is not a node'],
    [{ ...drawn, nodes: [...drawn.nodes, drawn.nodes[1]] }, '"look" is defined twice'],
    [
      { ...drawn, nodes: drawn.nodes.map((one, i) => ({ ...one, x: 100 * i })) },
      '"#catch" does not overlap a task',
    ],
  ]
  for (const [source, expected] of cases) {
    const message = new RegExp(expected.replaceAll(/[$?{}]/g, '\\$&'))
    assert.throws(() => stateMachine(source, { machines }), {
      code: 'SETTEE_SAGA_BAD_OPTION',
      message,
    })
  }
  assert.throws(() => stateMachine(drawn, { service: 1 } as never), /service/)
  assert.throws(() => stateMachine(drawn, { services: {} as never }), /write services/)
  assert.equal(
    graphOf(of({ Name: 'a', style: {}, catch: {}, IsForCompensation: false }, { Version: '0.2' }))
      .version,
    '0.2',
  )
  assert.equal(graphOf(drawn).states[0]!.position, 'JSON:19:7')
})

it('a missing service is reported when the application starts', () => {
  const start = (services: Record<string, object>) =>
    stateMachine(machineOf('it', { pay }), { services: () => services }).usesOf({} as never)
  assert.throws(() => start({ pay: { call() {} } }), /JSON:12:5: refund: .*no refund.call\(\)/)
  const services = { pay: { call() {} }, refund: () => assert.fail() }
  assert.partialDeepStrictEqual(start(services), { services })
})

it('a compensation in a loop sees its item, and what was written after the loop', () => {
  const { calls } = play({
    pay: { ...pay, Loop, Next: 'look' },
    look: { Output: { why: 'late' }, Next: 'undo' },
    refund: { Input: ['$.[loopElement]', '$.[why]'] },
    ...ends,
  })
  assert.deepEqual(calls.at(-1), ['refund', 'a', 'late'])
})

it('the edges of a choice in the designer become its choices', () => {
  assert.equal(
    summaryOf(new ScriptedRun(graphOf(drawn), '', { cents: 0 }).run()),
    'look: succeeded',
  )
})

it('machines that call each other are refused', () => {
  const both = [machineOf('a', { it: sub('b') }), machineOf('b', { it: sub('a') })]
  assert.throws(() => graphOf(both[0]!, { machines: both }), /"a" calls itself/)
})

it('a step with an unknown outcome after a compensation is retried', () => {
  const undo = { Type: 'CompensationTrigger', Next: 'notify' }
  const one = play({ pay: { ...pay, Next: 'undo' }, undo, notify: { IsForUpdate: true } }, '..x')
  assert.equal(one.sagaLog.turn?.to, 'forward')
  assert.equal(summaryOf(one.run()), 'pay refund notify notify: compensated')
})
