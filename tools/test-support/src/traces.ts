/** A large trace, and one with hostile content. */
export * from '../../../packages/platform/observe/test/support/traces.ts'
