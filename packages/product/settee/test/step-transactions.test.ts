import { stepKinds } from './support/step-kinds.ts'
import { testBarrierCompensations, testKills } from './support/step-transaction-cases.ts'

testKills()
for (const kind of stepKinds) testBarrierCompensations(kind)
