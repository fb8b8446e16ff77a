import { DataSource, EntitySchema, type DataSourceOptions, type EntityManager } from 'typeorm'
import type { BusyOrm } from './busy-row.ts'
import { testOrm, type OpenOrm } from './scenario.ts'

interface Account {
  id: number
  owner: string
  money: string
  note: string | null
}

const account = new EntitySchema<Account>({
  name: 'account',
  columns: {
    id: { type: Number, primary: true, generated: true },
    owner: { type: String, length: 40 },
    money: { type: 'decimal', precision: 12, scale: 2 },
    note: { type: 'text', nullable: true },
  },
})

async function openTypeorm(options: object): Promise<OpenOrm> {
  const source = new DataSource({ ...options, entities: [account] } as DataSourceOptions)
  await source.initialize()
  return {
    local: {
      dialect: source.options.type === 'mysql' ? 'mysql' : 'postgres',
      transaction: (run) => source.transaction(run),
      rowsOf: (manager, text) => manager.query(text),
      add: (manager, amount) => manager.increment(account, { owner: 'Ann' }, 'money', amount),
    } satisfies BusyOrm<EntityManager>,
    statements: {
      insert: (row) => source.manager.insert(account, row),
      others: (note) => [[() => source.manager.findOneByOrFail(account, { note }), /"account"/]],
    },
    change: () =>
      source.transaction(async (manager) => {
        const accounts = manager.getRepository(account)
        await accounts.save([
          { owner: 'Cy', money: '30.10' },
          { owner: 'Di', money: '40.20', note: 'new' },
        ])
        const ann = await accounts.findOneByOrFail({ owner: 'Ann' })
        await accounts.save({ ...ann, money: '101.05' })
        await accounts.remove(await accounts.findOneByOrFail({ owner: 'Bo' }))
      }),
    close: () => source.destroy(),
  }
}

testOrm('TypeORM', {
  postgres: (access, { host, port, user, password, name }) =>
    openTypeorm({
      type: 'postgres',
      driver: access.driver(),
      host,
      port,
      username: user,
      password,
      database: name,
    }),
  mariadb: (access, { host, port, user, password, name }) =>
    openTypeorm({
      type: 'mysql',
      driver: access.driver(),
      host,
      port,
      username: user,
      password,
      database: name,
    }),
})
