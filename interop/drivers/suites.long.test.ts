/** The packages' own tests of their work with drivers, run again at both ends of each range. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'

/**
 * Each file, with those of its tests that cannot pass with the lowest releases, because the test
 * itself relies on something that the driver got later. The newest releases run all tests.
 */
const suites: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'at/src/postgres/drivers': { 'that the driver has renamed': 'the new names of pg' },
  'at/src/postgres/like-the-driver': {},
  'at/src/postgres/postgres-js/at-sql': {},
  'at/test/prepared-statements/postgres': {},
  'at/test/regressions/postgres-spare-connection': {},
  'at/test/regressions/postgres-js-lost-connection': {},
  'at/src/mysql/drivers': {
    'changes could not be undone': 'mysql2/promise rejecting with the original error',
    'outside of global transactions apply inside': 'the same, and reset() of mysql2',
    'a batch with its columns': 'an empty list of columns for a batch of mariadb',
    'a typed parameter': 'TypedParameter of mysql2',
    'imports a file': 'importFile() of mariadb',
  },
  'drivers/src/mysql/mysql2-connection': { 'a reset of the session': 'reset() of mysql2' },
  'drivers/src/mysql/mariadb-connection': { 'would import by itself': 'importFile() of mariadb' },
  'drivers/src/mysql/mariadb-extra-pools': {},
  'drivers/src/mysql/mariadb-api': {
    '^a stream$': 'messages without the id of the connection',
    'errors of the server and of the driver': 'importFile() of mariadb',
    'no statement reaches AT mode': 'importFile() of mariadb',
  },
  'drivers/src/mysql/mariadb-callback': {
    'pool.query, execute and batch': 'messages without the id of the connection',
    'listeners and streams': 'queryStream() with callbacks',
    'the pools of a cluster': 'query() of a cluster with callbacks',
  },
  'at/test/barrier/mysql': {},
  'xa/test/postgres': {},
  'xa/test/mysql': {
    'without a proof row is not guessed|XAER_NOTA of a branch': 'reset() of mysql2',
    'acknowledges without carrying it out': 'the same',
  },
  'cluster/test/engine-postgres': { 'synchronous standby': 'end() of a pg Client that has broken' },
  'cluster/test/engine-mysql': { 'a wrong password or address': 'TLS, which is refused' },
  'dbproxy/test/frontend-postgres': { query_timeout: 'a timeout for one query of pg' },
  'dbproxy/test/postgres-wire': { 'supports TLS': 'TLS of pg to an IP address' },
  'dbproxy/test/mysql-backpressure': {},
  'dbproxy/test/mysql-wire': {
    'three clients connect with TLS': 'TLS of mariadb to an IP address',
    'changing the user resets the session': 'reset() of mysql2',
    'rows of all types': 'extended metadata, without which JSON arrives as text',
    'KILL takes the connection ids': 'the flag "fatal" on an error of the client',
  },
}

const cwd = new URL('../../packages/', import.meta.url)
const preload = new URL('use-drivers.ts', import.meta.url).href
const limitMs = 8 * 60_000

for (const folder of ['lowest', 'newest']) {
  for (const [name, exceptions] of Object.entries(suites)) {
    test(`${name} with the ${folder} drivers`, async () => {
      const [file] = ['', '.system', '.smoke', '.integration'].flatMap((tier) =>
        globSync(`*/${name}${tier}.test.ts`, { cwd }),
      )
      assert.ok(file !== undefined, `there is no test file "${name}"`)
      const patterns = folder === 'lowest' ? Object.keys(exceptions) : []
      const args = [
        ...patterns.map((pattern) => `--test-skip-pattern=${pattern}`),
        `packages/${file}`,
      ]
      const env = {
        ...process.env,
        NODE_OPTIONS: `--conditions=@settee/source --import=${preload}`,
        DRIVER_RELEASES: folder,
        // The exceptions above are those on MariaDB.
        DATABASE_MYSQL_FLAVOUR: 'mariadb',
      }
      const child = spawn(process.execPath, ['--test-reporter=tap', ...args], {
        cwd: new URL('..', cwd),
        env,
        timeout: limitMs,
      })
      const [output, errors, [code]] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        once(child, 'exit'),
      ])
      assert.equal(code, 0, output + errors)
      assert.match(output, /^# pass [1-9]/m)
    })
  }
}
