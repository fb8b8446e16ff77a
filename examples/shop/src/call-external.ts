/** Calls the bank, the couriers and the tax office over plain HTTP. None knows about transactions. */
import { shopError } from './errors.ts'

const responseTimeoutMs = 10_000

/**
 * @param variable the environment variable that holds the external service's URL.
 *
 * @throws SHOP_REFUSED, or SHOP_NO_ANSWER if it is unknown whether the request took effect.
 */
export async function callExternal(
  variable: 'BANK_URL' | 'COURIERS_URL' | 'TAX_OFFICE_URL',
  verb: string,
  fields: { readonly id: string } & Readonly<Record<string, string>>,
  signal: AbortSignal = AbortSignal.timeout(responseTimeoutMs),
): Promise<void> {
  const url = `${process.env[variable]}/${verb}?${new URLSearchParams(fields).toString()}`
  const { ok, statusText } = await fetch(url, { method: 'POST', signal }).catch(
    (cause: unknown) => {
      throw shopError('SHOP_NO_ANSWER', `the request "${verb} ${fields.id}" got no response`, {
        cause,
      })
    },
  )
  if (!ok)
    throw shopError(
      'SHOP_REFUSED',
      `the request "${verb} ${fields.id}" was rejected: ${statusText}`,
    )
}
