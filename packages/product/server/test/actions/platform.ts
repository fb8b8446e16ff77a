/** The actions on settings, the registry, alerts, users and access rules. */
import { Site, type Row } from './row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
let addressCount = 0

export const platformRows: Record<string, Row> = {
  'registry.block': {
    start,
    prepare(site) {
      const request = { ip: `10.0.0.${++addressCount}` }
      return {
        request,
        readState: async () =>
          (await site.call('registry.overrides')).blocks.some(({ ip }) => ip === request.ip),
        after: true,
        log: { message: /^blocked 10\.0\.0\./ },
        interfere: () => site.call('registry.block', request),
        fail: () => ({ ip: 'localhost' }),
        changeAgain: () => site.call('registry.unblock', request),
      }
    },
  },
}
