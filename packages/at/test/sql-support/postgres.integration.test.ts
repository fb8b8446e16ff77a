import { openPostgresDatabase } from './postgres-database.ts'
import { testForms } from './test-forms.ts'

testForms('postgres', openPostgresDatabase)
