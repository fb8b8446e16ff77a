/**
 * Serves the documents to Nacos clients. The protocol code is loaded only if this module is
 * enabled.
 */
import { defineModule, requireOwnSecret } from '@settee/boot/internal'
import type { AppContext, Module, ModuleInstance, Settings } from '@settee/boot/internal'
import type { ConfigKey } from '@settee/nacos/internal'
import type { ConfigStore, NacosServer, NacosService } from '@settee/nacos/internal/server'
import { formatAddress } from '@settee/wire/internal'
import { hostSetting } from '@settee/kit/internal'
import { settingsGroup } from '../api.ts'
import { idOf } from '../core/store.ts'
import { refused } from '../errors.ts'
import { documentsOf, type DocumentKey } from '../module.ts'
import { isInternalGroup } from '../api.ts'
import { internalGroupError, isOwnProfile, ownerOf } from '../server/rights.ts'

const schema = {
  enabled: {
    type: 'boolean',
    default: false,
    summary: 'Whether to serve Nacos clients.',
  },
  host: { ...hostSetting, summary: 'Address for Nacos clients.' },
  port: {
    type: 'port',
    default: 8848,
    summary: 'HTTP port for Nacos clients; the gRPC port is 1000 higher.',
  },
  username: {
    type: 'string',
    default: 'nacos',
    summary: 'User name that Nacos clients log in with.',
  },
  password: {
    type: 'secret',
    default: '',
    summary: 'Password of Nacos clients; required with --token, and not the same.',
  },
  'trusted-networks': {
    type: 'string',
    default: '',
    summary: 'Private networks whose Nacos clients need no login, such as 10.1.0.0/16.',
  },
} as const

/** Creates a further service for the Nacos ports, when they open. */
export type LoadNacosService = (
  ctx: AppContext,
  server: {
    readonly host: string
    /** Throws if the clients' password does not allow changes of stored data. */
    readonly assertWritable: () => void
  },
) => Promise<NacosService>

/**
 * The module must be listed after `config`. Requests from Nacos clients go through that module,
 * which validates changes, writes the change log and hides secrets.
 */
export function createNacosModule(loadService?: LoadNacosService): Module {
  return defineModule({
    name: 'nacos',
    summary: `Serves documents${loadService ? ', settings and the registry' : ' and settings'} to Nacos clients.`,
    settings: schema,
    create: (ctx, settings) => createInstance(ctx, settings, loadService),
  })
}

/** The module that serves only documents and settings. */
export const nacos: Module = createNacosModule()

function createInstance(
  ctx: AppContext,
  settings: Settings<typeof schema>,
  loadService: LoadNacosService | undefined,
): ModuleInstance {
  const { enabled, host, port, username, password } = settings
  if (!enabled) return {}
  const { clock, log, allowRemote, admission } = ctx
  requireOwnSecret(ctx, 'nacos.password', password, settings['trusted-networks'])
  const assertWritable = (): void => {
    if (!password.isEmpty || !hasLogin(ctx)) return
    throw refused(
      'when login is enabled, Nacos clients can change stored data only if --nacos.password is set',
    )
  }
  let server: NacosServer | undefined
  const describeListener = (protocol: string, endpoint: NacosServer['http']) => ({
    address: formatAddress(host, endpoint.port),
    protocol,
    connectionCount: endpoint.connectionCount,
  })
  return {
    leaderPorts: [
      { name: 'nacos', host, port },
      { name: 'nacos-grpc', host, port: port && port + 1000 },
    ],
    async start() {
      const { serveConfigs, startNacosServer } = await import('@settee/nacos/internal/server')
      const services = [serveConfigs(createNacosStore(ctx, assertWritable), clock)]
      if (loadService) services.push(await loadService(ctx, { host, assertWritable }))
      server = await startNacosServer({
        services,
        host,
        port,
        allowRemote,
        admission,
        username,
        password,
        trustedNetworks: settings['trusted-networks'],
        identities: ctx,
        log,
        clock,
      })
    },
    stop: async () => server?.stop(),
    get listeners() {
      return server
        ? [describeListener('Nacos HTTP', server.http), describeListener('Nacos gRPC', server.grpc)]
        : []
    },
  }
}

function createNacosStore(ctx: AppContext, assertWritable: () => void): ConfigStore {
  const documents = documentsOf(ctx)
  return {
    idOf: (key) => idOf(keyOf(key)),
    read: (key) => documents.read(keyOf(key)),
    listKeys: () =>
      documents.listKeys!()
        .filter(({ group }) => !isInternalGroup(group))
        .map(({ namespace, group, dataId }) => {
          return { tenant: namespace === 'default' ? '' : namespace, group, dataId }
        }),
    listVersions: (key) => documents.listVersions!(keyOf(key)),
    checkRead(key, caller) {
      if (isInternalGroup(key.group)) return internalGroupError(key.group)
      // Clients ask for many documents that do not exist, and expect to hear so.
      const isMissing = key.group !== settingsGroup && documents.read(keyOf(key)) === undefined
      const ignoresOwner = isMissing || isOwnProfile(ctx.access, caller?.name, key)
      return ctx.access.permission('read', ownerOf(key)).check(caller, ignoresOwner)
    },
    async write(key, content, options) {
      assertWritable()
      if (isInternalGroup(key.group)) throw internalGroupError(key.group)
      if (key.group === settingsGroup && (!ctx.token.isEmpty || hasLogin(ctx)))
        throw refused(
          'only an operator may change the settings of a Settee application; use settee config set',
        )
      return documents.write(keyOf(key), content, options)
    },
    onChange: (listener) => documents.onChange((key) => listener(idOf(key))),
  }
}

function hasLogin({ modules }: AppContext): boolean {
  return modules.some(({ instance }) => instance.login)
}

function keyOf({ tenant, group, dataId }: ConfigKey): DocumentKey {
  return { namespace: tenant === '' || tenant === 'public' ? 'default' : tenant, group, dataId }
}
