/** Balancing, outlier ejection and the retry budget, for other packages that choose among providers. */
export { RetryBudget } from '../client/retry-budget.ts'
export { readAttributes, type ProviderAttributes } from './attributes.ts'
export { balancings, type Balancing } from './balancers.ts'
export { hashKey } from './hash-key.ts'
export { defaultRouting, type Routing } from './options.ts'
export type { Candidate, RoutedEndpoint, RoutedProvider } from './pool.ts'
export { defaultRoute, Router, type Route } from './router.ts'
export { currentRoutingTag, hasStrictTag, readDubboTag } from './tag.ts'
