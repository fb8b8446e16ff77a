/** What the workflow client shares with the saga client. Nothing here is promised to users. */
export { DurableClient, type ListOptions, type SignalOptions } from './client/durable-client.ts'
export { badInput, hasCause, type Definition, type DurableKind } from './client/durable-kind.ts'
export type { Poll } from './client/durable-link.ts'
export type { Branches, Delivery } from './client/outbox.ts'
