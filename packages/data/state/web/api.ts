/** The API that the page calls. */
import { stateApi } from '../src/api.ts'

export const state = { module: 'state', contract: stateApi } as const
