/**
 * Checks safe and unsafe sagas. An expected finding is its rule, its values, and `→` with a safe
 * order.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { sagaEvent } from '@settee/durable/internal'
import {
  catching,
  choice,
  ends,
  machineOf,
  sub,
  type States,
} from '../../test/support/seata/machines.ts'
import { graphOf } from '../../test/support/seata/scripted-run.ts'
import { defineSaga, type Steps } from '../client/define.ts'
import { readsOf } from '../client/reads.ts'
import { checkSaga } from './check.ts'
import { rules } from './findings.ts'
import type { Graph, Outline } from './graph.ts'

/** The kind of each step, by its name without digits. `hold(look)` reads the result of `look`. */
const words = {
  look: ['query'],
  hold: ['compensable'],
  ship: ['pivot'],
  mail: ['retriable'],
  debit: ['compensable', 'debit'],
  credit: ['compensable', 'credit'],
  charge: ['pivot', 'debit'],
  wire: ['pivot', 'credit'],
  payout: ['retriable', 'credit'],
  fee: ['retriable', 'debit'],
} as const

function parse(word: string) {
  const [name, ...reads] = word.match(/\w+/g)!
  const [kind, money] = words[name.replace(/\d+/, '') as keyof typeof words] ?? []
  return { name, reads, kind, money }
}

type Chain = Steps<void, unknown, undefined>
const waits = { wait: {}, deadline: { timeoutMs: 1 }, maybe: { timeoutMs: 1, isOptional: true } }

/** `a+b|c` has two branches. */
function typed(chain: Chain, word: string): Chain {
  const { name, reads, kind, money } = parse(word)
  if (word.includes('|'))
    return chain.parallel(
      `with-${name}`,
      ...word.split('|').map((one) => (it: Chain) => one.split('+').reduce(typed, it)),
    )
  if (name === 'sleep') return chain.sleep(name, 1)
  if (name in waits) return chain.waitFor(name, sagaEvent(name), waits[name as 'wait'])
  const run = Object.assign(() => {}, { toString: () => `({ ${reads.join()} }) => {}` })
  return chain.step(name, {
    run,
    kind,
    ...(money && { money }),
    ...(kind === 'compensable' && { compensate() {} }),
  })
}

function step(word: string, next = '', more = {}): States {
  const { name, reads, kind, money } = parse(word)
  const state = {
    Next: parse(next || 'none').name.replace('none', ''),
    Input: reads.map((one) => `$.[${one}]`),
    Output: { [name]: '$.#root' },
  }
  const undo = kind === 'compensable' && { CompensateState: `un${name}` }
  return { [name]: { ...state, ...undo, Extensions: { Kind: kind, Money: money }, ...more } }
}

function line(text: string): States {
  return Object.assign(
    {},
    ...text.split(' ').map((word, i, all) => step(word, all[i + 1])),
  ) as States
}

function found(graph: Graph): string {
  const findings = checkSaga(graph)
  assert.deepEqual(checkSaga(JSON.parse(JSON.stringify(graph)) as Outline), findings)
  return findings
    .map(({ rule, values, betterOrder }) =>
      [
        rule,
        ...Object.values(values),
        ...(betterOrder.length > 0 ? ['→'] : []),
        ...betterOrder,
      ].join(' '),
    )
    .join('; ')
}

const declared = { Extensions: { Inputs: ['input'] } }

// prettier-ignore
const inBothForms = {
  'look': '',
  'ship': '',
  'mail': '',
  'hold hold2 hold3': '',
  'hold ship': '',
  'hold mail mail2': '',
  'hold ship mail': '',
  'look(input) hold(look) ship(hold) mail(ship,look)': '',
  'ship look mail(look)': '',
  'mail look': '',
  'debit credit': '',
  'debit credit credit2': '',
  'debit debit2 credit': '',
  'debit credit debit2 credit2': '',
  'debit credit credit2 debit2 credit3': '',
  'debit credit fee': '',
  'debit wire mail': '',
  'hold charge payout payout2': '',
  'credit hold': '',
  'debit hold': '',
  'ship hold': 'compensable-after-pivot hold ship → hold ship',
  'hold ship hold2 mail': 'compensable-after-pivot hold2 ship → hold hold2 ship mail',
  'ship mail hold': 'compensable-after-pivot hold ship → hold ship mail',
  'ship look look2 hold(look2)': 'compensable-after-pivot hold ship → look2 hold ship look',
  'ship hold(ship)': 'compensable-after-pivot hold ship',
  'ship look(ship) hold(look)': 'compensable-after-pivot hold ship',
  'ship hold hold2': 'compensable-after-pivot hold ship → hold hold2 ship; compensable-after-pivot hold2 ship → hold hold2 ship',
  'charge credit': 'compensable-after-pivot credit charge',
  'ship ship2': 'second-pivot ship2 ship',
  'mail hold hold2': 'no-compensation mail hold2 → hold hold2 mail',
  'hold mail ship': 'no-compensation mail ship → hold ship mail',
  'mail ship(mail)': 'no-compensation mail ship',
  'credit debit': 'credit-before-debit credit debit → debit credit',
  'credit debit credit2': 'credit-before-debit credit debit → debit credit credit2',
  'credit look debit(look) mail': 'credit-before-debit credit debit → look debit credit mail',
  'credit charge': 'credit-before-debit credit charge',
  'debit credit credit2 debit2': 'credit-before-debit credit2 debit2 → debit credit debit2 credit2',
  'payout debit': 'no-compensation payout debit → debit payout; credit-before-debit payout debit → debit payout',
  'hold(look)': 'never-written hold look',
  'hold(look) look': 'never-written hold look',
  'hold(hold)': 'never-written hold hold',
}

// prettier-ignore
const inTypeScript = {
  'hold|hold2 ship(hold,hold2) mail|mail2': '',
  'debit credit|credit2': '',
  'debit|hold credit': '',
  'debit+credit|debit2+credit2': '',
  'hold+ship|look': '',
  'hold deadline ship(deadline)': '',
  'ship sleep wait maybe mail': '',
  'ship|hold': 'compensable-after-pivot hold ship → hold ship',
  'ship|mail': 'no-compensation mail ship → ship mail',
  'ship|ship2': 'second-pivot ship ship2; second-pivot ship2 ship',
  'ship sleep hold': 'compensable-after-pivot hold ship → sleep hold ship',
  'ship deadline': 'no-compensation ship deadline → deadline ship',
  'mail|deadline': 'no-compensation mail deadline → deadline mail',
  'credit|debit': 'credit-before-debit credit debit → debit credit',
  'look|hold(look)': 'never-written hold look',
}

for (const [text, findings] of Object.entries({ ...inBothForms, ...inTypeScript })) {
  it(`${text}: ${findings || 'is good'}`, () => {
    assert.equal(found(text.split(' ').reduce(typed, defineSaga('it')).graph), findings)
    if (text in inBothForms)
      assert.equal(found(graphOf(machineOf('it', line(text), declared))), findings)
  })
}

const update = { IsForUpdate: true }
const Loop = { Collection: '$.[input]', CompletionCondition: '[nrOfInstances] == 1' }
const [done, fail, undo] = [ends['done']!, ends['fail']!, { Type: 'CompensationTrigger' }]
const either = (a: string, b: string) => ({ which: choice('[input]', a, b) })
const machines = [
  machineOf('shipping', { ...line('look(other) ship'), done }),
  machineOf('noting', { note: update }),
  machineOf('mailing', line('mail')),
  machineOf('booking', line('look hold')),
]

// prettier-ignore
const inJson: Record<string, readonly [States, string, object?]> = {
  'pivots on different paths': [{ ...either('ship', 'hold'), ...line('ship'), ...line('hold ship2') }, ''],
  'another path when the pivot has failed': [{ ...step('ship', '', catching('hold')), ...line('hold') }, ''],
  'a pivot that is retried': [{ ...step('ship', 'ok'), ok: choice('[ship]', 'done', 'ship'), done }, ''],
  'one unsafe path of two': [{ ...either('ship', 'hold2'), ...line('hold2'), ...line('ship hold') }, 'compensable-after-pivot hold ship → which hold ship'],
  'states that are defined in another order than they run': [{ ...line('hold mail'), ...step('ship', 'hold'), ...step('look', 'ship') }, 'compensable-after-pivot hold ship → look hold ship mail', { StartState: 'look' }],
  'a step that depends on the result of the pivot': [{ ...step('ship', 'ok'), ok: choice('[ship]', 'hold', 'done'), ...line('hold'), done }, 'compensable-after-pivot hold ship'],
  'a step that overwrites what the pivot reads': [line('ship(hold) hold'), 'compensable-after-pivot hold ship', { Extensions: { Inputs: ['hold'] } }],
  'a credit that is checked': [{ ...step('credit', 'ok'), ok: choice('[credit]', 'debit', 'fail'), ...line('debit'), fail }, 'credit-before-debit credit debit → debit credit'],
  'an update at the end': [{ ...step('hold', 'note'), note: update }, ''],
  'two updates': [{ a: { ...update, Next: 'b' }, b: update }, 'no-compensation a b'],
  'two updates that go forward': [{ a: { ...update, Next: 'b' }, b: update }, '', { RecoverStrategy: 'Forward' }],
  'a trigger after the pivot': [{ ...step('ship', 'look'), ...step('look', '', catching('undo')), undo }, 'no-compensation ship look → look ship'],
  'a trigger for the pivot itself': [{ ...step('ship', 'mail', catching('undo')), ...step('mail', '', catching('fail')), undo, fail }, ''],
  'a debit on each path': [{ ...either('debit', 'debit2'), ...line('debit credit'), ...line('debit2 credit') }, ''],
  'a credit although the debit has failed': [{ ...step('debit', 'credit', catching('credit')), ...line('credit') }, 'credit-without-debit credit debit'],
  'written on one path': [{ ...either('look', 'hold'), ...line('look hold(look)') }, 'not-always-written hold look look'],
  'written on one path, and checked for null': [{ ...either('look', 'hold'), ...step('look', 'hold'), hold: { Input: ['$.[look] ?: 0'] } }, ''],
  'written on both paths': [{ ...either('look', 'b'), ...line('look hold(look)'), b: { Output: { look: 1 }, Next: 'hold' } }, ''],
  'a variable that may be an input': [line('look hold(book,hold,orderId)'), ''],
  'written too late': [line('hold(look) look'), 'written-later hold look look'],
  'a typo': [line('debit hold(debti)'), 'misspelt hold debti debit'],
  'similar names that are both read': [line('debit hold(debit,debits)'), ''],
  'what compensations read': [{ ...line('hold hold2'), unhold: { Input: ['$.[hold2]', '$.[back]', '$.[no]'] }, unhold2: { Output: { back: 1 } } }, 'never-written hold no', declared],
  'states that nothing leads to': [{ done, ...line('ship hold(no)') }, 'unreachable ship; unreachable hold', declared],
  'no default': [{ which: choice('[a]', 'done'), done }, 'no-default which'],
  'a cycle without an exit': [{ a: { Next: 'b' }, b: { Next: 'c' }, c: { Next: 'b', ...catching('c') } }, 'endless-loop b b, c'],
  'a cycle whose only exit is the missing default': [{ ...step('look', 'ok'), ok: choice('[look]', 'look') }, 'endless-loop look look, ok; no-default ok'],
  'an exit whose condition never changes': [{ ...step('look(look)', 'which'), ...either('done', 'look'), done }, 'endless-loop look look, which'],
  'an exit by an exception': [{ a: { Next: 'a', ...catching('done') }, done }, ''],
  'a loop': [{ ...step('debit(loopElement,loopCounter)', 'credit', { Loop }), ...line('credit(loopResult)') }, '', declared],
  'the output of a loop': [{ ...step('hold(no)', 'mail', { Loop }), ...line('mail(hold)') }, 'never-written hold no; never-written mail hold', declared],
  'a loop that checks for a variable that may be missing': [{ ...either('look', 'hold'), ...step('look', 'hold'), hold: { Loop, Input: ['$.[look] ?: 0'] } }, ''],
  'a pivot in a loop': [step('ship', '', { Loop }), 'second-pivot ship ship'],
  'a pivot in another machine': [{ a: sub('shipping', { Next: 'hold' }), ...line('hold') }, 'compensable-after-pivot hold a/ship → a/look hold a/ship', declared],
  'another machine after the pivot': [{ ...step('ship', 'a'), a: sub('booking') }, 'compensable-after-pivot a/hold ship → a/look a/hold ship'],
  'a trigger for a loop after the pivot': [{ ...step('ship', 'look'), ...step('look', '', { Loop, ...catching('undo') }), undo }, 'no-compensation ship look → look ship'],
  'another machine with a compensation': [{ a: sub('noting', { Next: 'hold', CompensateState: 'b' }), ...line('hold') }, ''],
  'another machine without': [{ a: sub('mailing', { Next: 'hold' }), ...line('hold') }, 'no-compensation a/mail hold → hold a/mail'],
}

for (const [name, [states, findings, head]] of Object.entries(inJson)) {
  it(`${name}: ${findings || 'is good'}`, () =>
    assert.equal(found(graphOf(machineOf('it', states, head), { machines })), findings))
}

it('a finding in a called machine is reported at the calling state', () => {
  const machine = machineOf('it', inJson['another machine without']![0])
  assert.deepEqual(checkSaga(graphOf(machine, { machines })), [
    {
      rule: 'no-compensation',
      severity: 'error',
      state: 'a',
      position: 'JSON:6:5',
      message: 'Step "a/mail" changes data and has no compensation, but "hold" may still fail.',
      values: { state: 'a/mail', other: 'hold' },
      betterOrder: ['hold', 'a/mail'],
    },
  ])
})

it('each rule has its documented severity, and names a state', () => {
  const text = readFileSync(
    new URL('../../../../../docs/reference/work/sagas.md', import.meta.url),
    'utf8',
  )
  for (const [rule, [severity, message]] of Object.entries(rules)) {
    assert.match(text, new RegExp(` ${rule}[^|]*\\| ${severity} `))
    assert.match(message, /\{states?\}/)
  }
})

it('the check ends for a graph with 2^40 paths', () => {
  const forks = Array.from({ length: 40 }, (_, i) => ({
    [`if${i}`]: choice('[input]', `hold${i}`, `if${i + 1}`),
    ...step(`hold${i}`, `if${i + 1}`),
  }))
  assert.equal(
    found(graphOf(machineOf('it', Object.assign({}, ...forks, { if40: done }) as States))),
    '',
  )
})

it('the variables that a function reads are taken from its source, without guessing', () => {
  const texts = {
    'async run({ a: { x, y }, b = f(1, z), ...rest }, { id }) { return { q } }': 'a b',
    "({ a = ', x', b }) => 1": 'a',
    'async seen => seen.b + step.a + seen.x': 'b',
    'function (all) { return all.a }': 'a',
    '() => ({ a })': '',
  }
  for (const [text, names] of Object.entries(texts))
    assert.equal(readsOf(text, ['a', 'b']).join(' '), names)
})

it('the severity of each rule is stable, and each message names a state', () => {
  const having = (wanted: string) =>
    Object.entries(rules)
      .flatMap(([rule, [severity]]) => (severity === wanted ? rule : []))
      .join(' ')
  assert.deepEqual(['error', 'warning'].map(having), [
    'compensable-after-pivot second-pivot no-compensation credit-before-debit never-written endless-loop',
    'credit-without-debit written-later not-always-written misspelt unreachable no-default',
  ])
  for (const [, message] of Object.values(rules)) assert.match(message, /{states?}/)
})
