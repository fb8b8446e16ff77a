import { queryBuilders } from './query-builders.ts'
import { testRequests } from './requests.ts'

for (const library of queryBuilders) testRequests(library, 'each form')
