/** Runs the real Zipkin and Jaeger servers as child processes, with in-memory storage. */
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { unverifiedStart, type JavaBuild, buildJava } from '@settee/interop/java'
import { startServer } from '@settee/interop/server'

export const zipkinVersion = '3.6.1'

const project = join(import.meta.dirname, '../../java/zipkin-server')

export function buildZipkin(): JavaBuild {
  return buildJava(project, zipkinVersion)
}

/** Downloads Zipkin if necessary, starts it on a free port, and returns its URL. */
export async function startZipkin(stack: AsyncDisposableStack): Promise<string> {
  const { target } = buildZipkin()
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  await startServer(stack, `${url}/health`, 'java', [
    '-Xmx256m',
    ...unverifiedStart,
    '-Darmeria.ports[0].ip=127.0.0.1',
    `-Darmeria.ports[0].port=${port}`,
    '-Darmeria.ports[0].protocols[0]=http',
    '-jar',
    join(target, 'lib/zipkin-server.jar'),
  ])
  return url
}

/** @param binary the path of the Jaeger 2 executable. */
export async function startJaeger(
  stack: AsyncDisposableStack,
  binary: string,
): Promise<{ readonly url: string; readonly otlpUrl: string }> {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const [http, grpc, otlp] = ports.map((port) => ({ endpoint: `127.0.0.1:${port}` }))
  const config = {
    service: {
      extensions: ['jaeger_storage', 'jaeger_query'],
      pipelines: { traces: { receivers: ['otlp'], exporters: ['jaeger_storage_exporter'] } },
      telemetry: { metrics: { level: 'none' } },
    },
    extensions: {
      jaeger_storage: { backends: { kept: { memory: { max_traces: 100 } } } },
      jaeger_query: { storage: { traces: 'kept' }, http, grpc },
    },
    receivers: { otlp: { protocols: { http: otlp } } },
    exporters: { jaeger_storage_exporter: { trace_storage: 'kept' } },
  }
  const url = `http://${http!.endpoint}`
  await startServer(stack, `${url}/api/services`, binary, [
    `--config=yaml:${JSON.stringify(config)}`,
  ])
  return { url, otlpUrl: `http://${otlp!.endpoint}` }
}
