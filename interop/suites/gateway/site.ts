/** One site: a network namespace with a database, a control plane, a gateway and an application. */
import { execFileSync, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startProgram, type JavaProgram, type JsonObject } from '@settee/interop/java'
import { until } from '@settee/test-support/until'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import { addresses, controlPlaneUrl, ports, type SiteName } from './contracts.ts'

const launcher = join(import.meta.dirname, '../../../packages/product/settee/bin/settee.js')
export const logDir = join(import.meta.dirname, '../../target/gateway/logs')
export const slowMs = 120_000

/** Polls less often than `eventually` of the report, because the answers are long lists. */
export async function eventually(what: string, isDone: () => Promise<boolean>): Promise<void> {
  await until(isDone, { what, timeoutMs: slowMs / 2, intervalMs: 150 })
}

export class Site {
  readonly name: SiteName
  readonly dir: string
  readonly authority: Certificate
  /** When its gateway was killed, in ms since the Unix epoch. */
  readonly killTimes: number[] = []
  readonly #process: JavaProgram
  readonly #stack: AsyncDisposableStack
  readonly #adminToken = randomUUID()
  #gatewayWords: readonly string[] = []
  #killGateway = async (): Promise<void> => {}

  private constructor(
    name: SiteName,
    dir: string,
    first: JavaProgram,
    stack: AsyncDisposableStack,
  ) {
    this.name = name
    this.dir = join(dir, name)
    this.authority = createCertificate(`${name} authority`, { isAuthority: true })
    this.#process = first
    this.#stack = stack
    mkdirSync(this.dir)
    this.run('ip', 'link', 'set', 'lo', 'up')
  }

  static async create(name: SiteName, dir: string, stack: AsyncDisposableStack): Promise<Site> {
    const words = ['--net', process.execPath, join(import.meta.dirname, 'site-process.ts'), name]
    const first = await startProgram('unshare', words, join(logDir, `${name}.log`))
    stack.defer(() => first.stop())
    return new Site(name, dir, first, stack)
  }

  /** The arguments of `nsenter` that select this site. */
  get namespace(): string[] {
    return ['--net', `--target=${this.#process.pid}`]
  }

  run(...command: string[]): string {
    return execFileSync('nsenter', [...this.namespace, ...command], { encoding: 'utf8' })
  }

  /** Joins this site to the bank. The only connections that pass are those to the bank's link port. */
  connectTo(bank: Site): void {
    this.run(...`ip link add wan type veth peer name wan netns ${bank.#process.pid}`.split(' '))
    for (const site of [this, bank]) {
      const link = site === bank ? `tcp dport ${ports.link} accept;` : ''
      site.run(
        'nft',
        `table inet site {
        chain cut { type filter hook input priority -1; }
        chain firewall { type filter hook input priority 0;
          iifname lo accept; ${link} ct state established,related accept; reject with icmpx admin-prohibited; }
      }`,
      )
      site.run('ip', 'address', 'add', `${addresses[site.name]}/24`, 'dev', 'wan')
      site.run('ip', 'link', 'set', 'wan', 'up')
    }
  }

  /** Drops all packets from the other site, or lets them pass again. */
  setCut(isCut: boolean): void {
    this.run('nft', isCut ? 'add rule inet site cut iifname wan drop' : 'flush chain inet site cut')
  }

  /** Runs an operation of site-process.ts. */
  async ask<Value>(op: string, parameters: object = {}): Promise<Value> {
    return (await this.#process.request(op, parameters as JsonObject, slowMs))['value'] as Value
  }

  query<Row>(sql: string): Promise<Row[]> {
    return this.ask('query', { sql })
  }

  admin<Value>(path: string, body?: object): Promise<Value> {
    return this.ask('admin', { path, body, token: this.#adminToken })
  }

  async createToken(service: string): Promise<string> {
    return (await this.admin<{ token: string }>('/access/tokens', { service })).token
  }

  async startControlPlane(rules: object, flags: readonly string[]): Promise<void> {
    const fixed = [`--http.port=${ports.http}`, `--tx.port=${ports.tx}`]
    const free = ['--registry.port=0', '--observe.port=0', '--registry.warm-up=0']
    const own = [`--data=${join(this.dir, 'data')}`, `--token=${this.#adminToken}`]
    this.#spawn('server', ['server', ...fixed, ...free, ...own, ...flags])
    let lastError: unknown
    const answers = (): Promise<boolean> =>
      this.admin('/access/rules').then(Boolean, (error: unknown) => {
        lastError = error
        return false
      })
    await eventually('the control plane answers', answers).catch((cause: unknown) => {
      const log = readFileSync(this.#logOf('server'), 'utf8').slice(-4000)
      const problem = `the control plane of ${this.name} does not answer: ${String(lastError)}`
      throw new Error(`${problem}\nIts log ends with:\n${log}`, { cause })
    })
    await this.admin('/access/rules/site', { values: { mode: 'enforce', ...rules } })
  }

  /** The flags of a process with its own token. */
  flagsOf(token: string): string[] {
    const plaintext = `--allow-plaintext=all=${addresses[this.name]}`
    return [`--url=${controlPlaneUrl}`, `--token=${token}`, plaintext]
  }

  configureGateway(fields: object, flags: readonly string[]): void {
    const { cert, key } = createCertificate(`gateway.${this.name}`, { issuer: this.authority })
    const local = `${addresses[this.name]}:${ports.local}`
    const path = join(this.dir, 'gateway.json')
    writeFileSync(path, JSON.stringify({ site: this.name, tls: { cert, key }, local, ...fields }))
    this.#gatewayWords = ['gateway', 'run', path, ...flags]
  }

  startGateway(): void {
    this.#killGateway = this.#spawn(`gateway-${this.killTimes.length}`, this.#gatewayWords)
  }

  async killGateway(): Promise<void> {
    this.killTimes.push(Date.now())
    await this.#killGateway()
  }

  #logOf(logName: string): string {
    return join(logDir, `${this.name}-${logName}.log`)
  }

  /** Starts a command of `settee`, and returns a function that kills it. */
  #spawn(logName: string, words: readonly string[]): () => Promise<void> {
    const log = openSync(this.#logOf(logName), 'w')
    const command = [...this.namespace, process.execPath, launcher, ...words]
    // The sites use the same names and URLs, so they must not share their cached rules.
    const env = { ...process.env, HOME: this.dir, XDG_STATE_HOME: join(this.dir, 'state') }
    const child = spawn('nsenter', command, { cwd: this.dir, env, stdio: ['ignore', log, log] })
    closeSync(log)
    child.once('exit', (code, signal) => {
      if (!child.killed) console.error(`${this.name}'s ${logName} has ended with ${code ?? signal}`)
    })
    const exited = once(child, 'exit')
    const kill = (): void => void child.kill('SIGKILL')
    const stop = async (): Promise<void> => {
      process.off('exit', kill)
      kill()
      await exited
    }
    process.once('exit', kill)
    this.#stack.defer(stop)
    return stop
  }
}
