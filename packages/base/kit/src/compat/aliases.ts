/** Aliases for the exports that were renamed after release 6ed8e4b. */
import type { LogFunction } from '../telemetry/logger.ts'
import { describeEntries } from '../text/wrap-text.ts'

/** @deprecated Use {@link LogFunction}. */
export type Say = LogFunction

/** @deprecated Use {@link describeEntries}. */
export const describeWords: typeof describeEntries = describeEntries
