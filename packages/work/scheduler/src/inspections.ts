/** An application's side of protocol/inspections.ts, for `@settee/workflow`. It is not a stable API. */
import type { AppContext } from '@settee/boot/internal'
import { messageOf } from '@settee/kit/internal'
import { linkOf } from './client/link.ts'
import { readCostBytes } from './histories/client/link.ts'
import { inspectionExchanges, inspectionWaitMs } from './protocol/inspections.ts'
import type { Ticket } from './protocol/worker-api.ts'
import { workerOf } from './shared-worker.ts'

export { decodeJobTrace } from './client/job-trace.ts'

type Inspector = (texts: readonly string[]) => Promise<string>

/** The request is sent only once. */
export function inspect(ctx: AppContext, job: string, id: string, text: string): Promise<string> {
  return linkOf(ctx).caller.poll(inspectionExchanges.inspect, { job, id, text }, inspectionWaitMs)
}

/** Lets this application's worker answer the inspections of `job`. */
export function serveInspections(ctx: AppContext, job: string, inspector: Inspector): void {
  const worker = workerOf(ctx)
  worker.inspectors.set(job, (ticket) => {
    answer(ctx, ticket, inspector).catch((error: unknown) => {
      if (!worker.isDraining) ctx.log.warn(`a query was not answered: ${messageOf(error)}`, { job })
    })
  })
}

async function answer(ctx: AppContext, ticket: Ticket, inspector: Inspector): Promise<void> {
  const { caller } = linkOf(ctx)
  const texts: string[] = []
  for (let textCount = 1; texts.length < textCount;) {
    const request = { ...ticket, from: texts.length }
    const page = await caller.bulk(inspectionExchanges.readInspection, request, readCostBytes)
    if (page === undefined) return
    for (const text of page.texts) texts.push(text)
    textCount = page.textCount
  }
  const text = await inspector(texts)
  await caller.bulk(inspectionExchanges.answerInspection, { ...ticket, text }, text.length)
}
