/** What the saga module of one partition can ask of the others. */
import { sharedServices } from '@settee/durable/internal/admin'
import type { Service } from '@settee/durable/internal/server'
import { sagaQueries } from './client-answers.ts'
import { handlerServices } from './handlers.ts'
import { queryServices } from './queries.ts'

export const services: readonly Service[] = [
  ...sharedServices,
  ...handlerServices,
  ...queryServices,
  sagaQueries.service,
]
