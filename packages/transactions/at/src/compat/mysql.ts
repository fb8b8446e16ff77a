/** Functions of `drivers`, with the parameter types under which this package has released them. */
import {
  resourceIdOf as sharedResourceIdOf,
  type MysqlAddress,
} from '@settee/drivers/internal/mysql'
import type { MysqlOptions } from '../mysql/mysql-resource.ts'

export const resourceIdOf: (
  options: MysqlOptions,
  address: MysqlAddress | undefined,
) => string | undefined = sharedResourceIdOf
