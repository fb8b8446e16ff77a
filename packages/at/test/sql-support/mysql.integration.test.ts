import { openMysqlDatabase } from './mysql-database.ts'
import { testForms } from './test-forms.ts'

testForms('mysql', openMysqlDatabase)
