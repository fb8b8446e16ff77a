/** Sites with gateways, for the tests of several packages. */
export { startLinkedSites } from '../../../packages/sidecars/gateway/test/support/linked-sites.ts'
export {
  TestSite,
  type FileFields,
  type TestGateway,
} from '../../../packages/sidecars/gateway/test/support/site.ts'
