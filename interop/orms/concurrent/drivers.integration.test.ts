import { drivers } from './drivers.ts'
import { testRequests } from './requests.ts'

for (const library of drivers) testRequests(library, 'mixed')
