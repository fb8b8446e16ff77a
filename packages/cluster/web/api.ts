/** The API that the page asks. */
import { clusterApi } from '../src/api.ts'

export const cluster = { module: 'cluster', contract: clusterApi } as const
