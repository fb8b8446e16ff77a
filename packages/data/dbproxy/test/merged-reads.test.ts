import { testMergedReads } from './support/merged-reads.ts'

testMergedReads('postgres', 4)
