/** Applies the policy of an application to the invocations and proxied gRPC calls that go to it. */
import { statuses } from '@settee/grpc/internal'
import type { GrpcOutcome, InvocationResponse, ProxyResponse } from '../invocation/contract.ts'
import type { Policy } from './policy.ts'

/** As in Dapr, an HTTP status of 400 or more is a failure, and so is each gRPC status but OK. */
export function invokeWithPolicy(
  policy: Policy,
  invoke: (timeoutMs: number | undefined) => Promise<InvocationResponse>,
): Promise<InvocationResponse> {
  return policy.run(({ timeoutMs }) => invoke(timeoutMs), {
    failedStatusOf: ({ status, grpc }) =>
      grpc ? failedStatusOf(grpc) : status >= 400 ? status : undefined,
  })
}

type OnResponse = (item: ProxyResponse) => unknown

/**
 * The kind of a proxied method is unknown, so a call is repeated only while it looks unary: it has
 * sent at most one message, and no message has come back.
 */
export async function proxyWithPolicy(
  policy: Policy,
  messages: AsyncIterable<Uint8Array>,
  proxy: (sent: AsyncIterable<Uint8Array>, on: OnResponse, signal?: AbortSignal) => Promise<void>,
  onResponse: OnResponse,
): Promise<void> {
  const iterator = messages[Symbol.asyncIterator]()
  const firstReads: Promise<IteratorResult<Uint8Array>>[] = []
  let isRepeatable = true
  async function* replay(): AsyncGenerator<Uint8Array> {
    for (let at = 0; ; at++) {
      const next = await (at < 2 ? (firstReads[at] ??= iterator.next()) : iterator.next())
      if (next.done) return
      if (at > 0) isRepeatable = false
      yield next.value
    }
  }
  const attempt = async ({ signal }: { signal?: AbortSignal }) => {
    let outcome: GrpcOutcome | undefined
    const forward: OnResponse = (item) => {
      if (signal?.aborted) return undefined
      if (item instanceof Uint8Array) isRepeatable = false
      else if ('status' in item) outcome = item
      return onResponse(item)
    }
    await proxy(replay(), forward, signal)
    return outcome
  }
  await policy.run(attempt, {
    failedStatusOf: (outcome) => outcome && failedStatusOf(outcome),
    mayRetry: () => isRepeatable,
  })
}

function failedStatusOf({ status }: GrpcOutcome): number | undefined {
  return status === 'OK' ? undefined : statuses.indexOf(status)
}
