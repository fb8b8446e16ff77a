/** Runs each client on one database and through the proxy, and compares what it prints. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { quickStart, buildJava, type JavaBuild } from '@settee/interop/java'
import type { TestSet } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import type { DialectName } from '../../../packages/data/dbproxy/src/engine/ports.ts'
import { startCluster } from './cluster.ts'
import { checkDumps } from './dumps.ts'
import { installDumpTools, installPython, pythonPackages } from './install.ts'
import { checkJoins } from './joins.ts'
import { runProgram, runPython, timeoutMs } from './programs.ts'

const jvmOptions = [...quickStart, '-Dfile.encoding=UTF-8']

interface Client {
  readonly name: string
  /** Prints a line `step<TAB>result` for each step. */
  run(url: string): Promise<string>
}

export function partOf(dialect: DialectName): TestSet {
  const build = (): JavaBuild => buildJava(join(import.meta.dirname, '../../java/jdbc'), 'jdbc')
  return {
    build,
    async runTestSet(report, { short }) {
      const [python, tools] = await Promise.all([installPython(), installDumpTools(dialect)])
      await using cluster = await startCluster(dialect)
      const plainUrl = await cluster.createDatabase()
      const proxy = await cluster.createProxy()
      for (const client of clientsOf(dialect, python, build())) {
        await compare(report, `${dialect}, ${client.name}`, () =>
          Promise.all([client.run(plainUrl), client.run(proxy.url)]),
        )
      }
      const joins = (): Promise<void> => checkJoins(dialect, cluster, python)
      if (!short)
        await report
          .group(`${dialect}, Python`)
          .check('joins global transactions', joins, timeoutMs)
      await checkDumps(report, { dialect, cluster, tools, proxyUrl: proxy.url, short })
    },
  }
}

function clientsOf(dialect: DialectName, packages: string, java: JavaBuild): Client[] {
  const inPython = (name: string): Client => ({
    name: pythonPackages.find((one) => one.startsWith(`${name}==`))!.replace('==', ' '),
    run: (url) => runPython(packages, name, [url]),
  })
  const jdbc: Client = {
    name: dialect === 'postgres' ? 'pgjdbc 42.7.7' : 'Connector/J 8.4.0',
    run: (url) =>
      runProgram('java', [...jvmOptions, '-cp', java.classPath, 'settee.interop.UseJdbc', url]),
  }
  const drivers = dialect === 'postgres' ? ['psycopg', 'asyncpg'] : []
  return [jdbc, ...[...drivers, 'sqlalchemy', 'django'].map(inPython)]
}

/** @param run returns the outputs for the single database and for the shards. */
async function compare(
  report: Report,
  name: string,
  run: () => Promise<readonly string[]>,
): Promise<void> {
  let steps: ReadonlyMap<string, string>[] = []
  const start = async (): Promise<void> => void (steps = (await run()).map(readSteps))
  await report.group(name).check('runs', start, timeoutMs)
  const [plain = [], sharded] = steps
  for (const [step, expected] of plain) {
    try {
      assert.doesNotMatch(expected, /^ERROR/)
      const seen = sharded!.get(step)
      assert.equal(seen, expected, `${seen} instead of ${expected}`)
      report.pass(`${name}: ${step}`, 0)
    } catch (error) {
      report.fail(`${name}: ${step}`, error)
    }
  }
}

function readSteps(output: string): Map<string, string> {
  const lines = output.split('\n').filter((line) => line.includes('\t'))
  assert.ok(lines.length > 0, `no step has run: ${output}`)
  return new Map(lines.map((line) => /^(.*?)\t(.*)$/s.exec(line)!.slice(1) as [string, string]))
}
