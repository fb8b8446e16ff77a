/** The tests that every driver must pass. */
import { testOutsideWrites, type Dialect, type Open } from './cases.ts'
import { testForgottenCommit } from './forgotten-commit.ts'
import { testInheritedWork } from './inherited-work.ts'
import { testJavaLogs } from './java-logs.ts'
import { testOutsideTables } from './outside-tables.ts'

export function testDriver(driver: string, dialect: Dialect, open: Open): void {
  testOutsideWrites(driver, dialect, open)
  testOutsideTables(driver, dialect, open)
  if (dialect !== 'sqlite') testJavaLogs(driver, dialect, open)
  testInheritedWork(driver, open)
  testForgottenCommit(driver, open)
}
