/** The API that the pages ask. */
import { sagaApi } from '../src/api.ts'

export const sagas = { module: 'saga', contract: sagaApi } as const
