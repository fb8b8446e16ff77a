/** A site for tests: its authority, and gateways that run in the test's process. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createApp, type RunningApp } from '@settee/boot/internal'
import { systemClock, type Clock } from '@settee/kit/internal'
import { log } from '@settee/observe/internal/log'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import { gatewayModule, gatewayOf, type Gateway } from '../../src/module.ts'
import { createGatewayApp } from '../../src/run/app.ts'

/** Fields of a gateway's file, as a user writes them. */
export type FileFields = Readonly<Record<string, unknown>>

export interface TestGatewayOptions {
  /** The site's control plane. Without it, only the gateway's own module runs. */
  readonly url?: string
  /** Default: all components if there is a control plane, and otherwise none. */
  readonly components?: Parameters<typeof gatewayModule>[0]
  readonly argv?: readonly string[]
  readonly clock?: Clock
}

export interface TestGateway {
  readonly gateway: Gateway
  readonly app: RunningApp
  /** The path of its file. */
  readonly path: string
  /** Replaces top-level fields of the file, and resolves to the reason of a refusal. */
  update(fields: FileFields): Promise<string | undefined>
}

export class TestSite {
  readonly name: string
  readonly authority: Certificate
  /** The certificate of its gateways. */
  readonly certificate: Certificate
  readonly dir: string
  readonly #stack: AsyncDisposableStack
  #fileCount = 0

  constructor(stack: AsyncDisposableStack, name: string, authority?: Certificate) {
    this.name = name
    this.authority = authority ?? createCertificate(`${name} authority`, { isAuthority: true })
    this.certificate = createCertificate(`gateway.${name}`, { issuer: this.authority })
    this.dir = mkdtempSync(join(tmpdir(), `settee-gateway-${name}-`))
    this.#stack = stack
    stack.defer(() => rmSync(this.dir, { recursive: true, force: true }))
  }

  /** The entry for this site in the `sites` of another site. */
  entry(fields: FileFields = {}): FileFields {
    return { ca: this.authority.cert, certificateName: this.certificate.name, ...fields }
  }

  /** Writes a gateway's file with the site's name and certificate, and returns its path. */
  writeFile(fields: FileFields, path?: string): string {
    path ??= join(this.dir, `gateway-${++this.#fileCount}.json`)
    const { cert, key } = this.certificate
    writeFileSync(`${path}.new`, JSON.stringify({ site: this.name, tls: { cert, key }, ...fields }))
    renameSync(`${path}.new`, path)
    return path
  }

  async startGateway(fields: FileFields, options: TestGatewayOptions = {}): Promise<TestGateway> {
    const { url, components = url === undefined ? () => [] : undefined, argv = [] } = options
    const path = this.writeFile(fields)
    const module = gatewayModule(components)
    const app = await (
      url === undefined
        ? createApp({ name: 'gateway' }).use([log, module])
        : createGatewayApp('gateway', module)
    ).start({
      clock: options.clock ?? systemClock,
      argv: [`--gateway.file=${path}`, '--log.level=off', ...(url ? ['--url', url] : []), ...argv],
    })
    this.#stack.defer(() => app.stop())
    const gateway = gatewayOf(app.context)
    const update = (changes: FileFields): Promise<string | undefined> => {
      this.writeFile((fields = { ...fields, ...changes }), path)
      return gateway.reload()
    }
    return { gateway, app, path, update }
  }
}
