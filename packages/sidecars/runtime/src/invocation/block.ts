/** Service invocation: applications call each other through RPC and the registry. */
import type { BlockHost } from '../block-host.ts'
import { Caller } from './caller.ts'
import { findProxy, invocationMethods } from './grpc.ts'
import { invocationRoutes } from './http.ts'
import { Receiver } from './receiver.ts'
import type { InvocationBlock } from './interface.ts'

export function createInvocationBlock(runtime: BlockHost): InvocationBlock {
  const caller = new Caller(runtime)
  const receiver = new Receiver(runtime)
  return {
    httpRoutes: invocationRoutes(caller),
    grpcMethods: invocationMethods(caller),
    findGrpcMethod: (path, call) => findProxy(caller, path, call),
    invoke: (id, request) => caller.invoke(id, request),
    intercept: (interceptor) => void receiver.interceptors.push(interceptor),
    serve: (id) => receiver.serve(id),
    reservePath: (path, method) =>
      (method ? receiver.reservedForPost : receiver.reserved).add(path),
    addOwnRoutes: (routes) => caller.ownRoutes.add(routes),
    findRunningCallee: (xid) => caller.findRunningCallee(xid),
    // The other blocks must have reserved their routes before the first invocation arrives.
    announce: () => receiver.open(),
    close: () => receiver.close(),
    async stop() {
      await receiver.close()
      caller.close()
    },
  }
}
