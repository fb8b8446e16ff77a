import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { testMergedReads } from './support/merged-reads.ts'

testMergedReads(mysqlFlavour(), 3)
