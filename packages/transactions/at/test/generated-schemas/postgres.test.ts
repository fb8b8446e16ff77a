import { testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('postgres', 30)
