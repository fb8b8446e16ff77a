/**
 * `npm run interop -- dbproxy-suites --suites DIR`: runs the test suites of `pg` and `mysql2`,
 * directly against their database and through the proxy. No sharding rule names their tables, so
 * this tests the protocols. It is in this package because the runner of those suites is.
 */
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createProxyApp } from '@settee/dbproxy/internal/proxy'
import type { TestSet, Suite } from '@settee/interop/suite'
import { runBare, type DriverSuite } from './drivers/driver-suite.ts'
import { suite as mysql2 } from './drivers/mysql2-suite.ts'
import { suite as pg } from './drivers/node-postgres-suite.ts'

const otherCharset = 'character sets other than utf8mb4 and latin1 are refused'

/** Tests that pass against the database but not through the proxy, by the start of their names. */
const knownDifferences: Readonly<Record<string, string>> = {
  'connection/encoding/test-client-encodings.test.mts': otherCharset,
  'connection/encoding/test-track-encodings.test.mts': otherCharset,
  'regressions/test-#433.test.mts': otherCharset,
  'connection/test-multiple-results.test.mts': 'a comment that servers execute is refused',
  'test-pool-disconnect.test.mts': 'KILL is refused together with another statement',
}

export const runsInTurn = true
export const timeoutMinutes = 60

export const testSets: Suite['testSets'] = {
  'node-postgres': async () => partOf(pg),
  mysql2: async () => partOf(mysql2),
}

function partOf(suite: DriverSuite): TestSet {
  return {
    async runTestSet(report, { suites }) {
      const bare = await runBare(suite, suites)
      await using stack = new AsyncDisposableStack()
      const proxied = await runBare(suite, suites, (url) => startProxy(stack, new URL(url)))
      const passed = bare.filter(({ error }) => error === undefined)
      if (passed.length === 0) report.fail(`${suite.name}, bare: no test passed`, bare[0]?.error)
      let count = 0
      for (const { test } of passed) {
        const { error } = proxied.find((one) => one.test === test) ?? { error: 'it did not run' }
        if (error === undefined) count++
        const isKnown = Object.keys(knownDifferences).some((name) => test.startsWith(name))
        if (error === undefined || isKnown) report.count()
        else report.fail(`${suite.name}: ${test}`, error)
      }
      report.row(
        ['suite', 'bare', 'of these through the proxy'],
        [suite.name, `${passed.length} / ${bare.length}`, `${count} / ${passed.length}`],
      )
    },
  }
}

/** With the user and the password of the database, which the tests know. */
async function startProxy(stack: AsyncDisposableStack, url: URL): Promise<number> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'settee-dbproxy-'))
  const rules = join(folder.path, 'rules.json')
  const tables = { never_used: { key: 'id', type: 'integer', hash: ['home', 'other'] } }
  const name = url.pathname.slice(1)
  await writeFile(rules, JSON.stringify({ name, shards: ['home', 'other'], tables }))
  const other = new URL(url.protocol === 'mysql:' ? 'mysql' : 'postgres', url)
  const env = {
    SETTEE_HTTP_PORT: '0',
    SETTEE_LOG_LEVEL: 'error',
    SETTEE_OBSERVE_TRACES: 'false',
    SETTEE_DBPROXY_PORT: '0',
    SETTEE_DBPROXY_RULES: rules,
    SETTEE_DBPROXY_SHARDS: `home=${url.href},other=${other.href}`,
    SETTEE_DBPROXY_USERS: `${url.username}=${url.password}`,
  }
  const proxy = stack.adopt(await createProxyApp().start({ env }), (one) => one.stop())
  return Number(
    proxy.listeners.find((listener) => listener.name === 'dbproxy')!.address.split(':')[1],
  )
}
