/** The pages of the reference that are generated from the code. */
import { renderCli } from './cli.ts'
import { renderEntryPoints } from './entry-points.ts'
import { renderErrors } from './errors.ts'
import { renderHttpApi } from './http-api.ts'
import { renderMetrics } from './metrics.ts'
import { renderSettings } from './settings.ts'

/** The text of each page, by its path. */
export async function renderReference(): Promise<Map<string, string>> {
  return new Map([
    ...(await renderCli()),
    ['docs/reference/errors.md', renderErrors()],
    ['docs/reference/http-api.md', renderHttpApi()],
    ['docs/reference/metrics.md', await renderMetrics()],
    ['docs/reference/settings.md', renderSettings()],
    ...renderEntryPoints(),
  ])
}
