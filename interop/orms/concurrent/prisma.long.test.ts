import { prismaClients } from './prisma.ts'
import { testRequests } from './requests.ts'

for (const library of prismaClients) testRequests(library, 'each form')
