import { absent, undone } from '../../src/forms/form.ts'
import { openPostgresDatabase } from './postgres-database.ts'
import { testForms } from './forms.ts'

testForms('postgres', openPostgresDatabase)
testForms(
  'postgres',
  () => openPostgresDatabase(true),
  'postgres with capture triggers',
  ({ postgres: cell }) =>
    cell.kind === 'refused' && cell.needsCapture ? undone(...cell.steps) : absent,
)
