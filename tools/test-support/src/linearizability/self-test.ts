/** Tests the checker on histories whose verdict is known, before a program relies on it. */
import assert from 'node:assert/strict'
import { createSeededRandom, type Random } from '@settee/kit'
import { checkLinearizability } from './check.ts'
import {
  registerModel,
  type RegisterInput,
  type RegisterOperation,
  type RegisterOutput,
  type RegisterValue,
} from './registers.ts'

/** An operation is `START-END KEY=VALUE`, `... KEY:SEEN` or `... KEY=OLD>NEW`; `!` is a refusal. */
const goodHistories: Readonly<Record<string, string>> = {
  'a read follows a write': '0-1 x=1, 2-3 x:1',
  'reads during a write see the old value, then the new one': '0-9 x=1, 1-2 x:null, 3-4 x:1',
  'concurrent writes take effect against the order of their calls': '0-5 x=1, 1-6 x=2, 7-8 x:1',
  'operations whose times touch are concurrent': '0-1 x=1, 1-2 x:null',
  'an unanswered write never takes effect': '0-? x=1, 5-6 x:null',
  'an unanswered write takes effect late': '0-? x=1, 1-2 x=2, 3-4 x:2, 5-6 x:1',
  'an unanswered write enables an unanswered swap': '0-? x=1>2, 1-? x=1, 2-3 x:2',
  'only an unanswered write explains a refusal': '0-1 x=1, 2-? x=2, 3-4 x=1>3!',
  'one of two swaps wins': '0-3 x=null>1!, 1-2 x=null>2, 4-5 x:2',
  'a write of the current value takes effect later': '0-1 x=1, 2-9 x=1, 3-4 x=2, 10-11 x:1',
  'keys are independent': '0-1 x=1, 2-3 y:null',
}

const badHistories: Readonly<Record<string, string>> = {
  'a stale read': '0-1 x=1, 2-3 x=2, 4-5 x:1',
  'a lost write': '0-1 x=1, 2-3 x:null',
  'a value that nobody wrote': '0-1 x=1, 0-3 x:7',
  'a read of a future write': '0-1 x:1, 2-3 x=1',
  'a read of a future unanswered write': '0-1 x:1, 2-? x=1',
  'the new value, then the old one': '0-9 x=1, 1-2 x:1, 3-4 x:null',
  'readers disagree on the order of writes': '0-9 x=1, 0-9 x=2, 1-2 x:1, 3-4 x:2, 5-6 x:1',
  'an unanswered write takes effect twice': '0-? x=1, 1-2 x:1, 3-4 x=2, 5-6 x:1',
  'an unanswered write is undone': '0-? x=1, 1-2 x:1, 3-4 x:null',
  'both swaps win': '0-3 x=null>1, 1-2 x=null>2',
  'a swap is refused without a reason': '0-1 x=1, 2-3 x=1>2!',
  'a refused swap takes effect': '0-1 x=5>2!, 2-3 x:2',
  'only the second key is wrong': '0-1 x=1, 2-3 x:1, 0-1 y=1, 2-3 y:null',
}

/**
 * Checks the histories above, and compares with brute force on `generatedCount` random ones.
 * @returns how many histories were good and bad.
 * @throws if a verdict is wrong.
 */
export function testChecker(generatedCount: number): { goodCount: number; badCount: number } {
  const counts = { goodCount: 0, badCount: 0 }
  const expect = (isGood: boolean, history: RegisterOperation[], name: string): void => {
    const { kind } = checkLinearizability(registerModel, history)
    const expected = isGood ? 'linearizable' : 'not-linearizable'
    assert.equal(kind, expected, `the checker's verdict is "${kind}" for: ${name}`)
    counts[isGood ? 'goodCount' : 'badCount']++
  }
  for (const [name, text] of Object.entries(goodHistories)) expect(true, parseHistory(text), name)
  for (const [name, text] of Object.entries(badHistories)) expect(false, parseHistory(text), name)
  const random = createSeededRandom(1)
  for (let i = 0; i < generatedCount; i++) {
    const history = generateHistory(random, 2 + random.below(7), 3)
    // Operations from a second history make many of the histories bad.
    for (const [at, operation] of generateHistory(random, history.length, 3).entries()) {
      if (random.below(3) === 0) history[at] = operation
    }
    expect(hasValidOrder(null, history), history, JSON.stringify(history))
  }
  return counts
}

export function parseHistory(text: string): RegisterOperation[] {
  const parseValue = (value = ''): RegisterValue => JSON.parse(value) as RegisterValue
  return text.split(', ').map((part, i) => {
    const match = /^(\d+)-(\d+|\?) (\w)([:=])(?:(\w+)>)?(\w+)(!?)$/.exec(part)!
    const [, start, end, key = '', sign, expected, valueText, refusal] = match
    const value = parseValue(valueText)
    let input: RegisterInput = sign === ':' ? { type: 'read', key } : { type: 'write', key, value }
    if (expected !== undefined) input = { type: 'cas', key, expected: parseValue(expected), value }
    const output = sign === ':' ? value : refusal === ''
    const response = end === '?' ? undefined : { end: Number(end), output }
    return { client: `c${i}`, input, start: Number(start), response }
  })
}

/** A linearizable history of one key: a sequential run, with each operation widened in time. */
export function generateHistory(
  random: Random,
  count: number,
  valueCount: number,
): RegisterOperation[] {
  let state: RegisterValue = null
  return Array.from({ length: count }, (_, i) => {
    const [key, value] = ['x', random.below(valueCount)]
    const expected = random.below(2) === 0 ? state : random.below(valueCount)
    const inputs: RegisterInput[] = [
      { type: 'read', key },
      { type: 'write', key, value },
      { type: 'cas', key, expected, value },
    ]
    const input = inputs[random.below(inputs.length)]!
    const [next, output] = registerModel.apply(state, input)
    const isAnswered = random.below(6) > 0
    if (isAnswered || random.below(2) === 0) state = next
    const response = isAnswered ? { end: 2 * i + random.below(6), output } : undefined
    return { client: `c${i}`, input, start: 2 * i - random.below(6), response }
  })
}

/** Tries every order. It shares no code with the checker. */
function hasValidOrder(state: RegisterValue, rest: readonly RegisterOperation[]): boolean {
  if (rest.every(({ response }) => response === undefined)) return true
  return rest.some(({ input, start, response }, i) => {
    if (rest.some((other) => other.response !== undefined && other.response.end < start)) {
      return false
    }
    const [next, output]: readonly [RegisterValue, RegisterOutput] = registerModel.apply(
      state,
      input,
    )
    if (response !== undefined && response.output !== output) return false
    return hasValidOrder(next, rest.toSpliced(i, 1))
  })
}
