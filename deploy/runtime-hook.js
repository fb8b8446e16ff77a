// `node runtime-hook.js alive|ready|drain` calls the runtime in this container, and exits with 0 or 1.
// The kubelet cannot make these requests itself, because the API listens only on the loopback address.
//
// `alive` succeeds when the application can make calls, and `ready` when it gets deliveries.
// `drain` stops the deliveries, and waits for the running ones.
import { request } from 'node:http'

const probeTimeoutMs = 5000
const requests = new Map([
  ['alive', { path: '/v1.0/healthz/outbound', signal: AbortSignal.timeout(probeTimeoutMs) }],
  ['ready', { path: '/v1.0/healthz', signal: AbortSignal.timeout(probeTimeoutMs) }],
  ['drain', { path: '/v1.0/drain', method: 'POST' }],
])

const options = requests.get(process.argv[2])
if (options === undefined) {
  process.stderr.write('usage: node runtime-hook.js alive|ready|drain\n')
  process.exit(2)
}
const { DAPR_HTTP_PORT: port = 3500, DAPR_API_TOKEN: token = '' } = process.env

request(
  { host: '127.0.0.1', port, headers: { 'dapr-api-token': token }, ...options },
  (response) => {
    response.pipe(process.stdout)
    process.exitCode = response.statusCode === 204 ? 0 : 1
  },
)
  .on('error', (error) => {
    const hangs = options.signal?.aborted
    process.stdout.write(hangs ? `no response within ${probeTimeoutMs} ms` : error.message)
    process.exitCode = 1
  })
  .end()
