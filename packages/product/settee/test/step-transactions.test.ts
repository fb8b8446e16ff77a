// covers: saga workflow tx
import { testKills } from './support/step-transaction-cases.ts'

testKills()
