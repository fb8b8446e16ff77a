import { testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('mariadb', 2000)
