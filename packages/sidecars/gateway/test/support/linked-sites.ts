/** Two sites for tests, each with one gateway: `shop` dials, and `bank` listens. */
import { until } from '@settee/test-support/until'
import { TestSite, type FileFields, type TestGateway, type TestGatewayOptions } from './site.ts'

export interface LinkedSiteOptions extends TestGatewayOptions {
  /** Top-level fields of the file, such as `exports` and `imports`. */
  readonly file?: FileFields
  /** Fields of the other site's entry in `sites`, such as `quota` and `headers`. */
  readonly otherSite?: FileFields
}

export interface LinkedSite extends TestGateway {
  readonly site: TestSite
  /** The file that the gateway was started with; `site.startGateway(file)` starts another one. */
  readonly file: FileFields
}

/** Resolves when both gateways have the link. Disposing `stack` stops them. */
export async function startLinkedSites(
  stack: AsyncDisposableStack,
  options: { readonly shop?: LinkedSiteOptions; readonly bank?: LinkedSiteOptions } = {},
): Promise<{ shop: LinkedSite; bank: LinkedSite }> {
  const [shopSite, bankSite] = [new TestSite(stack, 'shop'), new TestSite(stack, 'bank')]
  const start = async (site: TestSite, fields: FileFields, own: LinkedSiteOptions = {}) => {
    const file = { ...fields, ...own.file }
    return { ...(await site.startGateway(file, own)), site, file }
  }
  const bankFields = { listen: 0, sites: { shop: shopSite.entry(options.bank?.otherSite) } }
  const bank = await start(bankSite, bankFields, options.bank)
  const bankEntry = bankSite.entry({ dial: bank.gateway.links.address, ...options.shop?.otherSite })
  const shop = await start(shopSite, { sites: { bank: bankEntry } }, options.shop)
  await until(() => shop.gateway.links.of('bank')[0] && bank.gateway.links.of('shop')[0])
  return { shop, bank }
}
