/** Envoy as a path of the differential tests, with the options that make it change the least. */
import type { Path, Target } from '../../../../packages/sidecars/mesh/test/differential/paths.ts'
import { describeCluster, describeListener, extension, startEnvoy } from './process.ts'

export const envoyPath: Path = {
  name: 'Envoy',
  proxyCount: 1,
  hasTlsEnds: false,
  open: (owner, target) => startEnvoy(owner, describeEnvoy(target)),
}

const http1Options = {
  enable_trailers: true,
  allow_custom_methods: true,
  header_key_format: {
    stateful_formatter: extension(
      'http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig',
      { forward_reason_phrase: true },
    ),
  },
}
const http2Options = { allow_connect: true }

function describeEnvoy({ port, protocol }: Target): object {
  const explicit =
    protocol === 'http2'
      ? { http2_protocol_options: http2Options }
      : { http_protocol_options: http1Options }
  const options = extension('upstreams.http.v3.HttpProtocolOptions', {
    explicit_http_config: explicit,
  })
  const cluster = {
    ...describeCluster('app', port),
    connect_timeout: '60s',
    typed_extension_protocol_options: {
      [`envoy.extensions.${options.name}`]: options.typed_config,
    },
  }
  const tcpProxy = { stat_prefix: 'main', cluster: 'app' }
  const filter =
    protocol === 'tcp'
      ? extension('filters.network.tcp_proxy.v3.TcpProxy', tcpProxy)
      : describeManager()
  return { static_resources: { listeners: [describeListener(filter)], clusters: [cluster] } }
}

function describeManager(): object {
  const route = { cluster: 'app', timeout: '0s' }
  const routes = [{ connect_matcher: {} }, { prefix: '' }].map((match) => ({ match, route }))
  const upgrades = ['CONNECT', 'websocket', 'SPDY/3.1', 'tcp']
  return extension('filters.network.http_connection_manager.v3.HttpConnectionManager', {
    stat_prefix: 'main',
    route_config: { virtual_hosts: [{ name: 'all', domains: ['*'], routes }] },
    http_filters: [extension('filters.http.router.v3.Router', { suppress_envoy_headers: true })],
    use_remote_address: true,
    xff_num_trusted_hops: 1,
    generate_request_id: false,
    server_header_transformation: 'PASS_THROUGH',
    proxy_100_continue: true,
    upgrade_configs: upgrades.map((type) => ({ upgrade_type: type })),
    max_request_headers_kb: 64,
    http_protocol_options: {
      ...http1Options,
      accept_http_10: true,
      default_host_for_http_10: 'shop',
      allow_absolute_url: true,
    },
    http2_protocol_options: http2Options,
  })
}
