/** What the two sites share: Java's interfaces, the topic, and the addresses. */
import { topic } from '@settee/mq'
import { defineContract } from '@settee/rpc'
import { java, javaMethod } from '@settee/rpc/java'

export type SiteName = 'shop' | 'bank'

/** The ends of the veth pair. These addresses are reserved for documentation. */
export const addresses = { shop: '192.0.2.1', bank: '192.0.2.2' } as const
/**
 * Each site has its own namespace. The ports, and Nacos's second one 1,000 higher, are below the
 * range of `freePort`, from which the site's database takes its port.
 */
export const ports = {
  http: 12_091,
  tx: 12_191,
  nacos: 12_848,
  link: 12_443,
  local: 12_300,
  java: 12_400,
}
export const controlPlaneUrl = `http://127.0.0.1:${ports.http}`
export const openingCents = 1_000_000
export const customerCount = 8

export const paymentsName = 'settee.interop.gateway.Payments'
export const loyaltyName = 'settee.interop.gateway.Loyalty'
export const receipts = topic<string>('receipts')
export const bankReceipts = topic<string>('bank-receipts')

const timeoutMs = 20_000
const byText = { parameters: [java.string], returns: java.void, timeoutMs } as const

/** @param uniqueId empty for SOFARPC's provider; `dubbo` and `tri` are Dubbo's. */
export function definePayments(uniqueId: string) {
  const parameters = { order: java.string, account: java.string, cents: java.long }
  const methods = {
    charge: javaMethod({ parameters, returns: java.void, timeoutMs }),
    confirmCharge: javaMethod({ ...byText, returns: java.boolean }),
    closeAccount: javaMethod(byText),
  }
  return defineContract(paymentsName, methods, uniqueId ? { uniqueId } : {})
}

/** @param uniqueId empty for the shop's provider; `local` is the bank's own. */
export function defineLoyalty(uniqueId: string) {
  const methods = {
    award: javaMethod({ ...byText, returns: java.string }),
    confirmAward: javaMethod(byText),
    cancelAward: javaMethod(byText),
    describe: javaMethod({ parameters: [], returns: java.string }),
    erase: javaMethod({ parameters: [], returns: java.void }),
  }
  return defineContract(loyaltyName, methods, uniqueId ? { uniqueId } : {})
}
