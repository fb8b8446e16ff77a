import { openSqliteDatabase } from './sqlite-database.ts'
import { testForms } from './test-forms.ts'

testForms('sqlite', openSqliteDatabase)
