/** sysbench through each proxy in turn. CPU time is that of the proxy's process alone. */
import { execFile } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { BenchOptions, Figures, Report } from '@settee/bench'
import mysql from 'mysql2/promise'
import type { Estate } from '../../test/test-estate.ts'
import { startRelay, startSettee, startShardingSphere, type Proxy } from './proxies.ts'

const measureSeconds = 6
/** A run that takes longer has hung, in ms. */
const timeoutMs = 300_000

/** @param loads `point-select`, `read-write`. */
export async function measureProxies(
  estate: Estate,
  loads: readonly string[],
  report: Report,
  { quick }: BenchOptions,
): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'settee-bench-'))
  // No server sees a deadlock over two shards; only the end of a wait resolves it.
  const limits = 'SET GLOBAL max_connections = 1000, innodb_lock_wait_timeout = 2'
  await estate.ask(estate.urls['s0']!, limits)
  const rowCount = quick ? 2000 : 50_000
  const size = `--table-size=${rowCount}`
  for (const start of [startSettee, startShardingSphere, startRelay]) {
    await using stack = new AsyncDisposableStack()
    const proxy = await start({ estate, folder: folder.path, stack, quick })
    await fill(proxy, rowCount)
    for (const load of loads) {
      const run = (threads: number, length: string) =>
        measureRun(proxy, load, [size, `--threads=${threads}`, length, 'run'])
      if (!quick) await run(8, `--time=${proxy.warmUpSeconds}`)
      for (const threads of quick ? [2] : [1, 8, 64]) {
        const figures = await run(threads, `--time=${quick ? 1 : measureSeconds}`)
        const { system, version } = proxy
        const name = `${load}, ${threads} at once`
        report.add({ case: name, system, version, ours: start === startSettee, figures })
      }
    }
  }
}

/** As `sysbench prepare`, whose CREATE TABLE has a comment that servers execute and Settee refuses. */
async function fill({ url }: Proxy, rowCount: number): Promise<void> {
  const connection = await mysql.createConnection({ uri: url.href, connectTimeout: timeoutMs })
  try {
    await connection.query(`CREATE TABLE sbtest1 (id INTEGER NOT NULL, k INTEGER NOT NULL,
      c CHAR(120) NOT NULL, pad CHAR(60) NOT NULL, PRIMARY KEY (id), KEY k_1 (k))`)
    for (let first = 1; first <= rowCount; first += 500) {
      const rows = Array.from({ length: 500 }, (_, index) => {
        const digits = String(((first + index) * 7919) % rowCount)
        return [first + index, Number(digits), ''.padEnd(119, digits), ''.padEnd(59, digits)]
      })
      await connection.query('INSERT INTO sbtest1 (id, k, c, pad) VALUES ?', [rows])
    }
  } finally {
    connection.destroy()
  }
}

async function measureRun(proxy: Proxy, load: string, words: readonly string[]): Promise<Figures> {
  const beforeUs = await proxy.cpuUs()
  const said = await sysbench(proxy, load, words)
  const spentUs = (await proxy.cpuUs()) - beforeUs
  const [, count, perSecond] = /transactions: +(\d+) +\(([\d.]+) per sec/.exec(said) ?? []
  if (count === undefined) throw new Error(`sysbench has told no count:\n${said}`)
  return {
    opsPerSecond: Number(perSecond),
    opsPerCpuSecond: (Number(count) * 1e6) / spentUs,
    cpuUsPerOp: spentUs / Number(count),
    p99Ms: Number(/99th percentile: +([\d.]+)/.exec(said)?.[1]),
  }
}

async function sysbench({ system, url }: Proxy, load: string, words: readonly string[]) {
  const all = [
    `oltp_${load.replace('-', '_')}`,
    `--mysql-host=${url.hostname}`,
    `--mysql-port=${url.port}`,
    `--mysql-user=${url.username}`,
    `--mysql-password=${url.password}`,
    `--mysql-db=${url.pathname.slice(1)}`,
    '--db-ps-mode=disable',
    '--rand-type=uniform',
    '--percentile=99',
    ...words,
  ]
  try {
    return (await promisify(execFile)('sysbench', all, { timeout: timeoutMs })).stdout
  } catch (cause) {
    const { code, stdout = '', stderr = '' } = cause as Record<string, string | undefined>
    const message =
      code === 'ENOENT'
        ? 'this benchmark needs sysbench: install it with "npm run setup:integration"'
        : `sysbench has failed on ${system}:\n${(stdout + stderr).slice(-2000)}`
    throw new Error(message, { cause })
  }
}
