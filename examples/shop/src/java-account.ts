/** Runs the account service in Java for `--java`; its sources are in `../java`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '@settee/databases/free-port'
import type * as javaHarness from '@settee/interop/java'
import { messageOf } from '@settee/kit'
import type { ControlPlane } from './control-plane.ts'
import { ProcessFailure, type ServiceProcess } from './processes.ts'

export interface JavaAccountOptions {
  readonly controlPlane: ControlPlane
  /** A `postgres://` URL. */
  readonly databaseUrl: string
  readonly bankUrl: string
  /** The folder in which SOFARPC writes its logs. */
  readonly folder: string
}

const name = 'account service (Java)'
const project = fileURLToPath(new URL('../java', import.meta.url))
const readyLimitMs = 180_000

export class JavaAccount {
  /** The calls that all JVMs together have received. */
  callCount = 0
  readonly #classPath: string

  private constructor(classPath: string) {
    this.#classPath = classPath
  }

  /** Compiles the service with Maven, unless it is unchanged. The first build downloads the jars. */
  static async build(): Promise<JavaAccount> {
    if (!existsSync(project)) {
      throw new ProcessFailure("--java needs a clone of Settee's repository, for the Java sources")
    }
    // The tarball lacks this package, and packing refuses a literal import of it.
    const specifier = '@settee/interop/java'
    const { buildJava } = (await import(specifier)) as typeof javaHarness
    try {
      return new JavaAccount(buildJava(project, 'account').classPath)
    } catch (error) {
      throw new ProcessFailure(`the ${name} could not be built: ${messageOf(error)}`)
    }
  }

  /** Starts a JVM, which registers its service with SOFARegistry's client. */
  async start(options: JavaAccountOptions): Promise<ServiceProcess> {
    const port = await freePort()
    const child = spawn('java', this.#argumentsFor(options), {
      env: { ...process.env, ...environmentOf(options), RPC_PORT: String(port) },
      // In its own process group, so that Ctrl-C reaches only the shop. The JVM exits when its
      // standard input ends.
      detached: true,
    })
    let errorOutput = ''
    child.stderr.on('data', (chunk) => (errorOutput = `${errorOutput}${chunk}`.slice(-4000)))
    const closed = once(child, 'close').catch((error: unknown) => (errorOutput = messageOf(error)))
    const ready = Promise.withResolvers<boolean>()
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (line === 'call') this.callCount++
      if (line === 'ready') ready.resolve(true)
    })
    const limit = setTimeout(() => child.kill('SIGKILL'), readyLimitMs)
    const isReady = await Promise.race([ready.promise, closed.then(() => false)])
    clearTimeout(limit)
    if (!isReady) throw new ProcessFailure(`the ${name} did not start: ${errorOutput}`)
    const address = `127.0.0.1:${port}`
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL')
      await closed
    }
    const listeners = [{ name: 'rpc', address, protocol: 'SOFARPC', connectionCount: 0 }]
    return { name, pid: child.pid!, listeners, kill, stop: kill }
  }

  #argumentsFor({ controlPlane, folder }: JavaAccountOptions): string[] {
    return [
      '-Xmx256m',
      '-XX:+UseSerialGC',
      '-XX:TieredStopAtLevel=1',
      // SOFARPC's Hessian needs these from Java 17 on.
      ...['lang', 'util', 'math'].map((part) => `--add-opens=java.base/java.${part}=ALL-UNNAMED`),
      `-Duser.home=${folder}`,
      `-Dservice.default.grouplist=${controlPlane.addressOf(0, 'tx')}`,
      '-cp',
      this.#classPath,
      'shop.Main',
    ]
  }
}

function environmentOf(options: JavaAccountOptions): Record<string, string> {
  const { host, pathname, search, username, password } = new URL(options.databaseUrl)
  return {
    DATABASE_URL: `jdbc:postgresql://${host}${pathname}${search}`,
    DATABASE_USER: decodeURIComponent(username),
    DATABASE_PASSWORD: decodeURIComponent(password),
    REGISTRY_ADDRESS: options.controlPlane.addressOf(0, 'sofa-registry')!,
    BANK_URL: options.bankUrl,
    TRACES_URL: `${options.controlPlane.addressOf(0, 'observe')}/v1/traces`,
  }
}
