/** Deprecated names of `@settee/at/internal/postgres`, for a mode that has no `retryOnConflict`. */
import * as drivers from '@settee/drivers/internal/postgres'
import { retryOnConflict, type LockEnvironment } from '../global-lock.ts'

/** @deprecated Use `PgMode` of `@settee/drivers/postgres`. */
export interface PgMode extends LockEnvironment {
  readonly openClient: (session: drivers.PgClient) => drivers.ClientMode
}

/** @deprecated Use `interceptPool` of `@settee/drivers/postgres`. */
export function interceptPool(pool: drivers.PgPool, modeOf: () => PgMode): void {
  drivers.interceptPool(pool, () => withRetry(modeOf()))
}

/** @deprecated Use `addTransaction` of `@settee/drivers/postgres`. */
export function addTransaction<Pool extends drivers.PgPool>(
  environment: LockEnvironment,
  pool: Pool,
): drivers.AtPool<Pool> {
  return drivers.addTransaction(withRetry(environment), pool)
}

function withRetry<Environment extends LockEnvironment>(
  environment: Environment,
): Environment & Pick<drivers.PgMode, 'retryOnConflict'> {
  const retry: Pick<drivers.PgMode, 'retryOnConflict'> = {
    retryOnConflict: (xid, attempt) => retryOnConflict(environment, xid, attempt),
  }
  return Object.assign(Object.create(environment) as Environment, retry)
}
