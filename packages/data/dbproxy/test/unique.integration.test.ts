import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import { testUniqueKeys } from './support/unique.ts'

testUniqueKeys('mysql', startMysql)
testUniqueKeys('mariadb', startMariadb)
