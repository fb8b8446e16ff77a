/** The gRPC port, which serves the methods of Dapr, Layotto and Settee. */
import type { AppContext } from '@settee/boot/internal'
import { GrpcServer, type GrpcCall, type GrpcMethod } from '@settee/grpc/internal/server'
import { callWithContext } from '@settee/kit/internal'
import type { BuildingBlock } from '../block.ts'
import type { RuntimeConfig } from '../config/model.ts'
import { readContext } from './context.ts'
import { toGrpcFailure } from './failures.ts'
import { checkToken } from './token.ts'
import { unimplemented } from './unimplemented.ts'

export interface RequestCounts {
  requestCount: number
  failureCount: number
}

export function createGrpcApi(
  ctx: AppContext,
  { apiToken, limits }: RuntimeConfig,
  blocks: readonly BuildingBlock[],
  counts: RequestCounts,
): GrpcServer {
  const methods = new Map<string, GrpcMethod>()
  for (const block of blocks) {
    for (const [path, method] of Object.entries(block.grpcMethods ?? {}))
      methods.set(path, withContext(method, path, counts))
  }
  const findOther = (path: string, call: GrpcCall): GrpcMethod => {
    for (const block of blocks) {
      const method = block.findGrpcMethod?.(path, call)
      if (method !== undefined) return withContext(method, path, counts)
    }
    throw unimplemented(path)
  }
  return new GrpcServer({
    name: 'runtime',
    methods: {},
    findMethod(path, call) {
      counts.requestCount++
      try {
        checkToken(apiToken, call.metadata)
        return methods.get(path) ?? findOther(path, call)
      } catch (error) {
        counts.failureCount++
        throw toGrpcFailure(error, path, call)
      }
    },
    onError: ctx.log.error,
    allowRemote: ctx.allowRemote,
    admission: ctx.admission,
    clock: ctx.clock,
    maxMessageBytes: limits.maxBodyBytes,
    maxConcurrentCalls: limits.maxConcurrentRequests,
    priorityPaths: new Set(blocks.flatMap((block) => block.priorityPaths ?? [])),
  })
}

function withContext(method: GrpcMethod, path: string, counts: RequestCounts): GrpcMethod {
  const isContextFree = 'isContextFree' in method
  const run = async <Result>(call: GrpcCall, handle: () => Result): Promise<Awaited<Result>> => {
    try {
      return await (isContextFree ? handle() : callWithContext(readContext(call.metadata), handle))
    } catch (error) {
      counts.failureCount++
      throw toGrpcFailure(error, path, call)
    }
  }
  if ('unary' in method)
    return { unary: (bytes, call) => run(call, () => method.unary(bytes, call)) }
  if ('stream' in method)
    return { stream: (stream, call) => run(call, () => method.stream(stream, call)) }
  return {
    serverStream: (bytes, stream, call) =>
      run(call, () => method.serverStream(bytes, stream, call)),
  }
}
