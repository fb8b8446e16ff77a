/** An HTTP client that sends paths and headers unchanged. */
export * from '../../../packages/platform/boot/test/support/http-client.ts'
