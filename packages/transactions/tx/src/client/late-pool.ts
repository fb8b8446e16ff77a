/** Refuses a pool of global transactions that a restarted process would not open by itself. */
import { isFirstUseInRequest } from '@settee/kit/internal'
import { badOption } from '../errors.ts'

/**
 * @param caller such as `at()`.
 * @throws SETTEE_TX_BAD_OPTION.
 */
export function refuseLatePool(caller: string): void {
  if (!isFirstUseInRequest()) return
  throw badOption(
    `the resource that calls ${caller} is first used within a request, so after a restart nothing ` +
      'would commit or roll back its open branches; add it to the application with app.use(resource)',
  )
}
