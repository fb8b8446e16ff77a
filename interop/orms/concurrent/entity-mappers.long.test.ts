import { entityMappers } from './entity-mappers.ts'
import { testRequests } from './requests.ts'

for (const library of entityMappers) testRequests(library, 'each form')
