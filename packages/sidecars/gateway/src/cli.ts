/** The commands `settee gateway …`. Those that need the gateway load its code when they run. */
import type { ModuleCli, UnparsedCommand } from '@settee/boot/internal/cli'
import type { gatewayApi } from './api.ts'
import { auditCommand } from './cli/audit.ts'
import { renderGateways, renderList } from './cli/render.ts'

const run: UnparsedCommand = {
  words: 'gateway run',
  arguments: 'FILE',
  summary: 'Run a gateway for calls, messages and TCC actions to other sites.',
  details: `FILE is YAML or JSON. It lists the other sites, and what this site exports and
imports. The gateway reads it again when it or a certificate changes, and on
SIGHUP.

The options of tls and admission apply within this site. Set the certificates
for links in FILE. --http.port serves /metrics, /ready and /health.

Each option is also an environment variable (--name is SETTEE_GATEWAY_NAME). A
flag may omit "gateway.".`,
  loadOptions: async () => (await import('./run/command.ts')).listRunOptions(),
  main: async (argv) => (await import('./run/command.ts')).runGateway(argv),
}

const check: UnparsedCommand = {
  words: 'gateway check',
  arguments: 'FILE',
  summary: "Check a gateway's file, and list its sites, exports and imports.",
  details: 'Reads the certificates, but opens no port. Exits with 1 if the file is invalid.',
  main: async (argv) => (await import('./run/check.ts')).checkFile(argv),
}

export const cli: ModuleCli<typeof gatewayApi.methods> = {
  summary: 'Gateways: calls and messages between sites.',
  methods: {
    list: { render: renderList },
    show: { render: renderGateways },
    identifySites: false,
    listAttempts: false,
  },
  commands: [run, check, auditCommand],
}
