/** What the saga module of one partition can ask of the others. */
import type { Service } from '../family/services.ts'
import { sharedServices } from '../family/shared-services.ts'
import { sagaQueries } from './client-answers.ts'
import { handlerServices } from './handlers.ts'
import { queryServices } from './queries.ts'

export const services: readonly Service[] = [
  ...sharedServices,
  ...handlerServices,
  ...queryServices,
  sagaQueries.service,
]
