/** The answers to a filter's gRPC calls, which the sidecar does not make. */
import { HostCallError, hostStatus } from '@settee/wasm/internal/host'
import type { HostCalls, ProxyWasmInstance } from '@settee/wasm/internal/host'
import { FilterStream } from './stream.ts'

export function createGrpcCalls(instance: ProxyWasmInstance): HostCalls {
  // SDKs panic on "unimplemented", and return "internal failure" to the filter, which may take it for
  // a passing outage and let a request through. So only work without a request gets the latter.
  const refuse = (): never => {
    const { current } = instance
    const isJudging = current instanceof FilterStream && current.needsModule
    const status = isJudging ? hostStatus.unimplemented : hostStatus.internalFailure
    throw new HostCallError(status, 'this host does not implement it')
  }
  const findNoCall = (): number => hostStatus.notFound
  return {
    proxy_grpc_call: refuse,
    proxy_grpc_stream: refuse,
    proxy_grpc_send: findNoCall,
    proxy_grpc_cancel: findNoCall,
    proxy_grpc_close: findNoCall,
  }
}
