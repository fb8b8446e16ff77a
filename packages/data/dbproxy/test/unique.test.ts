import { testUniqueKeys } from './support/unique.ts'

testUniqueKeys('postgres')
