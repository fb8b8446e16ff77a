/** How the services call bank and couriers: plain HTTP, which tells them nothing of transactions. */
import { shopError } from './errors.ts'

const answerLimitMs = 10_000

/**
 * @param variable of the environment, with the address of the firm.
 * @throws SHOP_REFUSED; SHOP_NO_ANSWER, after which it may have happened or not.
 */
export async function callFirm(
  variable: 'BANK_URL' | 'COURIERS_URL',
  verb: string,
  fields: { readonly id: string } & Readonly<Record<string, string>>,
): Promise<void> {
  const url = `${process.env[variable]}/${verb}?${new URLSearchParams(fields).toString()}`
  const signal = AbortSignal.timeout(answerLimitMs)
  const { ok, statusText } = await fetch(url, { method: 'POST', signal }).catch(
    (cause: unknown) => {
      throw shopError('SHOP_NO_ANSWER', `"${verb} ${fields.id}" has got no answer`, { cause })
    },
  )
  if (!ok) throw shopError('SHOP_REFUSED', `"${verb} ${fields.id}" is refused: ${statusText}`)
}
