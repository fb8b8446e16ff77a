import { testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('mysql', 2000)
