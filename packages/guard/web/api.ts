/** The APIs that the pages ask: guard shows, config changes. */
import { configApi } from '@settee/config/api'
import { guardApi } from '../src/api.ts'

export const guard = { module: 'guard', contract: guardApi } as const
export const config = { module: 'config', contract: configApi } as const
