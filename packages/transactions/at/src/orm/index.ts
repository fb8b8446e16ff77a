/**
 * Settee's tables as definitions for each ORM, so that the ORM's migration tool creates and keeps
 * them, and the wrapper for Prisma's client.
 */
export { drizzleTables, type DrizzleCore } from './drizzle.ts'
export { atPrisma } from './prisma-client.ts'
export { prismaModels } from './prisma.ts'
export type { OrmDialect, SetteeTable } from './tables.ts'
export { typeormTables, type TypeormTable } from './typeorm.ts'
