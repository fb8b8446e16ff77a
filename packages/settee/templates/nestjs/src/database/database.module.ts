import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import pg from 'pg'
import type { Tx } from 'settee'
import { atDriver } from 'settee/at/postgres'
import { SETTEE_TRANSACTIONS } from 'settee/nestjs'
import { DatabaseCheck } from './database.check'
import { databaseOptions } from './options'

/** One pool for routes and consumers, in AT mode: a global rollback undoes its changes. */
@Module({
  imports: [
    TypeOrmModule.forRootAsync({
      inject: [SETTEE_TRANSACTIONS],
      useFactory: (tx: Tx) => ({
        ...databaseOptions(),
        // Writes outside a global transaction wait for global row locks, so a rollback stays possible.
        driver: atDriver(tx, pg, { respectGlobalLocks: true }),
      }),
    }),
  ],
  providers: [DatabaseCheck],
})
export class DatabaseModule {}
