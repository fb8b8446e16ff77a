import { longSeeds, testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('postgres', longSeeds)
