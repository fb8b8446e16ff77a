import { suite } from 'node:test'
import { stepKinds } from './support/step-kinds.ts'
import {
  testEndedAttempts,
  testFailures,
  testForgotten,
  testOverflow,
  testRepeats,
  testZombie,
} from './support/step-transaction-cases.ts'

testZombie()
testOverflow()

for (const kind of stepKinds) {
  suite(`a repeated step of a ${kind.name}`, () => testRepeats(kind))
  suite(`a step of a ${kind.name}`, () => testFailures(kind))
  suite(`an attempt of a ${kind.name} that has ended`, () => testEndedAttempts(kind))
  suite(`a ${kind.name} whose transaction is forgotten`, () => testForgotten(kind))
}
