// `node probe.js ready|alive` asks the control plane of this container, and ends with 0 or 1.
//
// `alive` fails only for a process that hangs. A closed port passes: a node has none while it waits
// for the database to start over, and killing it would mend nothing.
const timeoutMs = 5000

const wantsReady = process.argv[2] !== 'alive'
const { get } = await import(process.env.SETTEE_TLS_CERT ? 'node:https' : 'node:http')
const request = {
  host: '127.0.0.1',
  port: process.env.SETTEE_HTTP_PORT ?? 7091,
  path: wantsReady ? '/ready' : '/health',
  // Nothing secret is sent, and the certificate need not name loopback.
  rejectUnauthorized: false,
  signal: AbortSignal.timeout(timeoutMs),
}

get(request, (response) => {
  response.pipe(process.stdout)
  process.exitCode = response.statusCode === 200 ? 0 : 1
}).on('error', (error) => {
  const hangs = request.signal.aborted
  process.stdout.write(hangs ? `no answer within ${timeoutMs} ms` : error.message)
  process.exitCode = wantsReady || hangs ? 1 : 0
})
