/** Several nodes on one database, in one process. */
export * from '../../../packages/platform/cluster/test/support/test-cluster.ts'
