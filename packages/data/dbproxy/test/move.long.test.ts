/** Moves on MariaDB, or on MySQL with the settings of managed services. */
import { after } from 'node:test'
import { at } from '@settee/at/mysql'
import { managedServiceArguments } from '@settee/databases/mysql'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import mysql, { type RowDataPacket } from 'mysql2/promise'
import { sharded } from '../src/mysql.ts'
import { startTestCluster } from './support/cluster.ts'
import { testMoves } from './support/moves.ts'

const args = mysqlFlavour() === 'mysql' ? managedServiceArguments : []
const startMysql = () => startMysqlFamily({ args })
const cluster = await startTestCluster('mysql', { shardCount: 7, startMysql })
after(() => cluster[Symbol.asyncDispose]())

await testMoves(cluster, ({ urls, tx }, { isAt, ...options }) => {
  const pools = Object.entries(urls).map(([name, url]) => {
    const own = mysql.createPool(url)
    if (isAt) at(tx, own)
    return [name, own] as const
  })
  const pool = sharded({ ...options, pools: Object.fromEntries(pools), tx })
  return {
    async use(work) {
      const connection = await pool.getConnection()
      const query = async (text: string) => (await connection.query<RowDataPacket[]>(text))[0]
      return work(query).finally(() => connection.release())
    },
    end: () => pool.end(),
  }
})
