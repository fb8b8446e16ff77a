import { entityMappers } from './entity-mappers.ts'
import { testRequests } from './requests.ts'

// The long test also covers MySQL.
for (const library of entityMappers)
  testRequests({ ...library, modes: { postgres: ['AT', 'XA'] } }, 'mixed')
