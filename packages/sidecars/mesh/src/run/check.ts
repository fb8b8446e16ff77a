/** `settee mesh check`: does all that a start does with a configuration, except opening ports. */
import { print, printError, renderTable, usageError } from '@settee/boot/internal/cli'
import { formatAddress, isLoopback } from '@settee/wire/internal'
import { readMeshFile } from '../config/document.ts'
import { formatProtocols, protocolsOf } from '../config/routes.ts'
import { describeAnswer } from '../core/answer.ts'
import { prepareConfig } from '../proxy/preparation.ts'
import { Runtime } from '../proxy/runtime.ts'

export async function checkFile([path, extra]: readonly string[]): Promise<void> {
  if (path === undefined || extra !== undefined) throw usageError('usage: settee mesh check FILE')
  const { config, notices } = readMeshFile(path)
  const resolver = { watch: () => () => {} }
  await prepareConfig(config, new Runtime({ name: 'check', resolver }), undefined)
  const { listeners, upstreams } = config
  const flags = [
    listeners.some(({ host, tls }) => !isLoopback(host) && tls?.allowsPlaintext !== false) &&
      '--allow-plaintext mesh=NETWORK',
    (upstreams.some(({ source }) => source.kind === 'registry') || config.application?.inbound) &&
      '--url or --registry.url',
  ].filter(Boolean)
  const rows = listeners.flatMap((listener) =>
    listener.routes.map((route) => ({ listener, route })),
  )
  const table = renderTable(rows, {
    columns: {
      route: ({ route }) => route.name,
      address: ({ listener }) => formatAddress(listener.host, listener.port),
      protocols: ({ listener, route }) =>
        formatProtocols(protocolsOf(route.match, listener.protocols)),
      to: ({ route: { to, answer } }) =>
        answer
          ? describeAnswer(answer)
          : to
              .map(({ upstream, weight }) => upstream + (to.length > 1 ? ` ${weight}` : ''))
              .join(', '),
    },
    empty: 'No routes.',
  })
  for (const notice of notices) printError(notice)
  const advice = flags.length === 0 ? '' : ` To run it, set ${flags.join(', and ')}.`
  print(`${table}\n\n${path} is valid.${advice}`)
  // A filter may have started a timer or opened a connection.
  if (listeners.some(({ filters }) => filters.length > 0))
    process.stdout.write('', () => process.exit())
}
