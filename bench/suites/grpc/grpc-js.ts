/** `@grpc/grpc-js` without a codec. */
import { promisify } from 'node:util'
import grpc from '@grpc/grpc-js'
import { versionOf } from '@settee/bench'
import { checkEcho, message, path, timeoutMs, traceparent, type System } from './system.ts'

const same = (bytes: Buffer): Buffer => bytes
const echo: grpc.handleUnaryCall<Buffer, Buffer> = (call, respond) => respond(null, call.request)

export const system: System = {
  version: await versionOf('@grpc/grpc-js'),

  serve() {
    const server = new grpc.Server()
    server.register(path, echo, same, same, 'unary')
    const bind = promisify(server.bindAsync.bind(server))
    return bind('127.0.0.1:0', grpc.ServerCredentials.createInsecure())
  },

  connect(port) {
    const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure())
    const metadata = new grpc.Metadata()
    metadata.set('traceparent', traceparent)
    return Promise.resolve((done) => {
      const options = { deadline: Date.now() + timeoutMs }
      client.makeUnaryRequest(path, same, same, message, metadata, options, (error, response) =>
        done(error ?? checkEcho(response)),
      )
    })
  },
}
