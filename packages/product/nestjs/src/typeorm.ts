/** Puts the connections of Nest's `TypeOrmModule` into AT mode. */
import type { FactoryProvider, ModuleMetadata } from '@nestjs/common'
import { typeormTables } from '@settee/at/internal/orm'
import type { Tx } from '@settee/tx/internal/client'
import { badOption } from './errors.ts'
import { SETTEE_TRANSACTIONS } from './injection.ts'

/** The options of TypeORM that {@link atTypeOrm} reads. */
export interface TypeOrmOptions {
  readonly type?: string | undefined
  readonly name?: string | undefined
  readonly driver?: unknown
  readonly entities?: object | undefined
}

/** The argument of `TypeOrmModule.forRootAsync`, in its form with a factory. */
export interface TypeOrmAsyncOptions<Options, Provider = never> {
  readonly name?: string
  readonly imports?: NonNullable<ModuleMetadata['imports']>
  readonly inject?: NonNullable<FactoryProvider['inject']>
  readonly useFactory: (...providers: Provider[]) => Options | Promise<Options>
}

/** The second argument of {@link atTypeOrm}: the options of `atDriver`. */
export interface AtTypeOrmOptions {
  /** Whether writes outside a global transaction wait for global row locks. Default true. */
  readonly respectGlobalLocks?: boolean
  /** Tables that stay outside of global transactions, such as a job queue. Default none. */
  readonly outsideTables?: readonly string[]
  readonly [option: string]: unknown
}

/**
 * Wraps the options of `TypeOrmModule.forRoot` or `forRootAsync`, for `forRootAsync`. A global
 * rollback then undoes the data source's changes. The tables `undo_log` and `settee_barrier` are
 * added to its entities.
 *
 * ```ts
 * TypeOrmModule.forRootAsync(atTypeOrm({ type: 'postgres', url, entities: [Account] }))
 * ```
 *
 * @throws SETTEE_NEST_BAD_OPTION, at the start, unless the type is postgres, mysql or mariadb.
 */
export function atTypeOrm<Options extends TypeOrmOptions>(
  options: TypeOrmAsyncOptions<Options> | Options,
  atOptions: AtTypeOrmOptions = {},
): TypeOrmAsyncOptions<Options, unknown> {
  if ('useClass' in options || 'useExisting' in options)
    throw badOption('atTypeOrm() takes the options of TypeORM, or an object with useFactory')
  const asyncOptions: TypeOrmAsyncOptions<Options> =
    'useFactory' in options
      ? options
      : { ...(options.name !== undefined && { name: options.name }), useFactory: () => options }
  return {
    ...asyncOptions,
    inject: [SETTEE_TRANSACTIONS, ...(asyncOptions.inject ?? [])],
    useFactory: async (tx, ...providers) =>
      addAtMode(tx as Tx, await asyncOptions.useFactory(...(providers as never[])), atOptions),
  }
}

async function addAtMode<Options extends TypeOrmOptions>(
  tx: Tx,
  options: Options,
  atOptions: AtTypeOrmOptions,
): Promise<Options> {
  const { type, entities = [] } = options
  if (type !== 'postgres' && type !== 'mysql' && type !== 'mariadb') {
    throw badOption(
      `atTypeOrm() supports the types "postgres", "mysql" and "mariadb", not "${String(type)}"`,
    )
  }
  const isPostgres = type === 'postgres'
  const { atDriver } = await (isPostgres
    ? import('@settee/at/postgres')
    : import('@settee/at/mysql'))
  const plainDriver = options.driver ?? (await importPeer(isPostgres ? 'pg' : 'mysql2')).default
  const wrap = atDriver as (tx: Tx, driver: unknown, options: object) => unknown
  const driver = wrap(tx, plainDriver, atOptions)
  const { EntitySchema } = await importPeer('typeorm')
  const ownEntities = Object.values(entities) as { readonly options?: { tableName?: string } }[]
  const tables = typeormTables(isPostgres ? 'postgres' : 'mysql')
    .filter(({ tableName }) => !ownEntities.some((one) => one.options?.tableName === tableName))
    .map((table) => new EntitySchema(table))
  return { ...options, driver, entities: [...ownEntities, ...tables] }
}

/** The application has installed these packages for TypeORM. */
function importPeer(
  name: 'pg' | 'mysql2' | 'typeorm',
): Promise<{ readonly default: unknown; readonly EntitySchema: new (table: object) => object }> {
  return import(name)
}
