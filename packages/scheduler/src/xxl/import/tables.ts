/** Reads the jobs of an admin of XXL-Job from its database, with the driver that the user has. */
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { messageOf } from '@settee/kit'
import { badOption, jobError } from '../../errors.ts'

/** Of `xxl_job_info` with its group, as texts; a column that is NULL, or not in this release, is missing. */
export type Row = Readonly<Record<string, string | undefined>>

interface Connection {
  query(sql: string): Promise<unknown[]>
  end(): Promise<void>
}

interface Driver {
  createConnection(url: string): Promise<Connection>
}

/** By the scheme that each wants. */
const drivers = { mysql: 'mysql2/promise', mariadb: 'mariadb' }
const maxRows = 100_000
const query = `SELECT i.*, g.app_name, g.address_type FROM xxl_job_info i
  LEFT JOIN xxl_job_group g ON g.id = i.job_group ORDER BY i.id LIMIT ${maxRows + 1}`

/**
 * @param password for a URL that has none.
 * @param paths folders from which a driver is looked for.
 * @throws SETTEE_JOB_BAD_OPTION and SETTEE_JOB_REFUSED; neither tells the URL.
 */
export async function readRows(
  database: string,
  password = '',
  paths = [process.cwd(), import.meta.dirname],
): Promise<Row[]> {
  const url = URL.parse(database)
  // With a bare / or # in the password, a part of that would be taken for the host, and be told.
  if (
    url === null ||
    !/^(mysql|mariadb):\/\w[^/@]*$/.test(url.protocol + url.pathname) ||
    /@/.test(url.search + url.hash)
  ) {
    throw badOption(
      'the database must be like mysql://USER@HOST:3306/xxl_job, with the password in MYSQL_PWD, or percent-encoded behind USER:',
    )
  }
  url.password ||= encodeURIComponent(password)
  const { scheme, driver } = await loadDriver(paths)
  url.protocol = scheme
  let rows: object[]
  try {
    const connection = await driver.createConnection(url.href)
    const result = await connection.query(query).finally(() => connection.end())
    rows = (scheme === 'mysql' ? result[0] : result) as object[]
  } catch (error) {
    const why = messageOf(error).replaceAll(`:${url.password}@`, '@')
    throw jobError(
      'SETTEE_JOB_REFUSED',
      `the tables of XXL-Job at ${url.host} cannot be read: ${why}`,
    )
  }
  if (rows.length > maxRows) throw badOption(`xxl_job_info has over ${maxRows} jobs`)
  return rows.map((row) =>
    Object.fromEntries(
      Object.entries(row).flatMap(([name, one]) => (one === null ? [] : [[name, String(one)]])),
    ),
  )
}

async function loadDriver(paths: string[]): Promise<{ scheme: string; driver: Driver }> {
  for (const path of paths) {
    for (const [scheme, name] of Object.entries(drivers)) {
      let file: string
      try {
        file = createRequire(import.meta.url).resolve(name, { paths: [path] })
      } catch {
        continue
      }
      const loaded = (await import(pathToFileURL(file).href)) as Driver & { default?: Driver }
      return { scheme, driver: loaded.default ?? loaded }
    }
  }
  throw badOption(
    'reading MySQL needs a driver: run npm install mysql2 (or mariadb) in this folder',
  )
}
