/** A forward proxy for tests of outgoing requests. */
export * from '../../../packages/base/wire/test/support/forward-proxy.ts'
