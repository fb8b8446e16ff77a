import { longSeeds, testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('mysql', longSeeds)
