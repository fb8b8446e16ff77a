import { testMergedReads } from './support/merged-reads.ts'

testMergedReads('mysql')
