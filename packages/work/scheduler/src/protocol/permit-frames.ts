/** The requests of permits.ts and held-permits.ts as Bolt exchanges. */
import { exchange } from '@settee/bolt/internal'
import { flag, list, optional, struct, text, uint } from '@settee/kit/internal/fields'
import { holdExchanges } from './held-permits.ts'
import { maxStepClaims, stepClaimFields } from './permits.ts'
import type { ClaimRequest, ClaimResponse, StepClaim } from './permits.ts'

export const permitExchanges = {
  claim: exchange(
    'claim',
    struct<ClaimRequest>({
      token: uint,
      sequence: uint,
      claims: list(struct<StepClaim>(stepClaimFields), maxStepClaims),
    }),
    optional(
      struct<ClaimResponse>({
        granted: list(text),
        refusal: optional(struct({ tag: text, message: text })),
      }),
    ),
  ),
  awaitOffer: exchange('awaitOffer', struct({ token: uint }), flag),
  ...holdExchanges,
}
