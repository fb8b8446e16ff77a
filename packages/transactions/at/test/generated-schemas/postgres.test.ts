import { testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('postgres', '1-30')
