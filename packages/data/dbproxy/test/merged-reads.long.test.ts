import { testMergedReads } from './support/merged-reads.ts'

testMergedReads('postgres')
for (const flavour of ['mysql', 'mariadb'] as const) testMergedReads(flavour)
