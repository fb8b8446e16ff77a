import { longSeeds, testGeneratedSchemas } from './cases.ts'

testGeneratedSchemas('mariadb', longSeeds)
