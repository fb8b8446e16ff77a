import { testDifferential } from './test-differential.ts'

testDifferential('postgres')
