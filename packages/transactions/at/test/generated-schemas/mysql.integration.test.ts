import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas(mysqlFlavour(), '1-30')
