import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { toIncidents } from './causes.ts'
import { DatabaseFailure, type Problem } from './failure.ts'
import { DatabaseHealth, type Statement } from './health.ts'

function createHealth() {
  const clock = createManualClock()
  const health = new DatabaseHealth(clock, 'postgres://db/shop')
  const start = (subject: string, text = 'INSERT', kind: Statement['kind'] = 'write') => {
    const statement = { kind, subject, text, startedMs: clock.monotonic() }
    health.onStarted(statement)
    return statement
  }
  return {
    clock,
    health,
    start,
    fail: (subject: string, problem: Problem, text?: string) =>
      health.onFailed(start(subject, text), new DatabaseFailure(problem, `it is\n${problem}`)),
    succeed: (subject: string, text?: string) => health.onAnswered(start(subject, text)),
    list: () => health.listCauses().map(({ kind, subjects }) => `${kind}: ${subjects.join()}`),
  }
}

test('a restart is no cause, and a longer outage is one until the server answers', () => {
  const { clock, fail, succeed, list } = createHealth()
  for (const expected of [[], [], ['databaseUnreachable: a,b']]) {
    fail('a', 'away')
    fail('b', 'away')
    assert.deepEqual(list(), expected)
    clock.advance(3000)
  }
  succeed('a', 'SELECT')
  assert.deepEqual(list(), [])
})

test('other statements do not end a failure, but its repetition or its silence does', () => {
  const { clock, fail, succeed, list } = createHealth()
  fail('a', 'denied')
  fail('b', 'full')
  succeed('a', 'BEGIN')
  assert.deepEqual(list(), ['databaseFull: b', 'databaseDenied: a'])
  succeed('a')
  assert.deepEqual(list(), ['databaseFull: b'])
  clock.advance(15_001)
  assert.deepEqual(list(), [])
})

test('a server that has stopped on a full disk is still reported as full', () => {
  const { clock, fail, list } = createHealth()
  fail('the journal', 'full', 'INSERT')
  for (let second = 0; second < 60; second++) {
    clock.advance(1000)
    fail('the journal', 'away', 'SELECT')
  }
  assert.deepEqual(list(), ['databaseFull: the journal'])
})

test('a statement without an answer is the cause of the waits behind it; a search may take long', () => {
  const { clock, health, start, succeed, list } = createHealth()
  start('searches', 'SELECT', 'search')
  clock.advance(5000)
  assert.deepEqual([list(), health.pendingMs], [[], 0])
  const [statement, endWait] = [start('a'), health.onWaiting('b')]
  clock.advance(5000)
  succeed('the journal')
  assert.deepEqual([list(), health.pendingMs], [['databaseHangs: a,b'], 5000])
  health.onAnswered(statement)
  assert.deepEqual(list(), ['databaseBusy: b'])
  endWait()
  assert.equal(health.isFailing, false)
})

test('a wait for a connection that the server refuses has that cause, and no other', () => {
  const { clock, health, succeed, list } = createHealth()
  health.onWaiting('searches')
  clock.advance(5000)
  health.onLogin(clock.monotonic(), new DatabaseFailure('denied', 'wrong password'))
  succeed('the journal')
  assert.deepEqual(list(), ['databaseDenied: searches'])
})

test('a statement that always loses its connection is reported, although others succeed', () => {
  const { clock, health, fail, succeed, list } = createHealth()
  fail('a', 'away')
  succeed('the journal')
  assert.equal(health.isFailing, false)
  for (let second = 0; second < 5; second++) {
    clock.advance(1000)
    fail('a', 'away')
    succeed('the journal')
  }
  assert.deepEqual(list(), ['databaseRefuses: a'])
  succeed('a')
  assert.deepEqual(list(), [])
})

test('the causes of several nodes are one incident, on one line', () => {
  const [first, second] = [createHealth(), createHealth()]
  first.fail('partition 1', 'full')
  second.fail('partition 2', 'full')
  const incidents = toIncidents([first, second].flatMap(({ health }) => health.listCauses()))
  assert.deepEqual(
    incidents.map(({ message }) => message),
    [
      'The database postgres://db/shop has a full disk: it is full. This delays partition 1, partition 2. Free disk space.',
    ],
  )
})
