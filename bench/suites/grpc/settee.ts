/** The package `grpc`, which the runtime, the queue's gRPC listener and `rpc` use. */
import { versionOf } from '@settee/bench'
import { GrpcClient } from '@settee/grpc/internal'
import { GrpcServer } from '@settee/grpc/internal/server'
import { checkEcho, message, path, timeoutMs, traceparent, type System } from './system.ts'

export const system: System = {
  version: await versionOf('@settee/grpc'),

  serve() {
    const methods = { [path]: { unary: (request: Buffer) => request } }
    return new GrpcServer({ name: 'echo', methods, onError: console.error }).start(0)
  },

  connect(port) {
    const client = new GrpcClient(`http://127.0.0.1:${port}`)
    const options = { metadata: { traceparent }, timeoutMs }
    return Promise.resolve((done) => {
      client.unary(path, message, options).then((response) => done(checkEcho(response)), done)
    })
  },
}
