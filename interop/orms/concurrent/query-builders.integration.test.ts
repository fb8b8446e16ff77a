import { queryBuilders } from './query-builders.ts'
import { testRequests } from './requests.ts'

// The long test also covers MySQL.
for (const library of queryBuilders)
  testRequests({ ...library, modes: { postgres: ['AT', 'XA'] } }, 'mixed')
