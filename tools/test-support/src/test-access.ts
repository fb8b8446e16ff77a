/** Access rules and tokens without a control plane. */
export * from '../../../packages/platform/access/test/support/test-access.ts'
