/** The connection to the scheduler. It keeps its requests in order while an eager start is prepared. */
import { Caller, type Exchange } from '@settee/bolt/internal'
import type { EagerStarts } from './eager-starts.ts'

export class JobCaller extends Caller {
  /** Set if the application runs sagas or workflows. */
  eagerStarts: EagerStarts | undefined

  override bulk<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    sizeBytes: number,
  ): Promise<Response> {
    this.eagerStarts?.flush()
    return super.bulk(exchange, content, sizeBytes)
  }
}
