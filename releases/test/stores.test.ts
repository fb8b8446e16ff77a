/** What single services of an earlier release have stored opens in today's code, and continues. */
import { test } from 'node:test'
import { serviceChecks } from '../src/fixture-checks.ts'
import { listEarlierReleases } from '../src/releases.ts'

for (const [file, title, check] of serviceChecks) {
  for (const release of listEarlierReleases(file))
    test(`${release}: ${title}`, () => check(release))
}
