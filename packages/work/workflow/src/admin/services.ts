/** What the workflow module of one partition can ask of the others. */
import { sharedServices } from '@settee/durable/internal/admin'
import type { Service } from '@settee/durable/internal/server'
import { applyService } from './bulk.ts'
import { workflowQueries } from './client-answers.ts'
import { dismissalService } from './dismissals.ts'
import { inspectChildService } from './family-pivot.ts'
import { handlerServices } from './handlers.ts'
import { historiesService } from './history-pages.ts'
import { outcomeService } from './late-outcomes.ts'
import { findReplyService } from './missed-replies.ts'
import { queryServices } from './queries.ts'
import { retriedChildService, retriedParentService } from './retry-risks.ts'
import { terminateChildService } from './terminate.ts'

export const services: readonly Service[] = [
  ...sharedServices,
  ...handlerServices,
  ...queryServices,
  applyService,
  dismissalService,
  outcomeService,
  findReplyService,
  historiesService,
  inspectChildService,
  retriedChildService,
  retriedParentService,
  terminateChildService,
  workflowQueries.service,
]
