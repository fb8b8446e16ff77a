import { testDeadlocks } from './support/deadlocks.ts'

testDeadlocks('mysql')
