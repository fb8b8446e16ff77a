export { NacosClient } from './client.ts'
export { NacosConfigClient, type ConfigListener } from './config-client.ts'
export { nacosErrors } from './errors.ts'
export type { ConfigKey } from './payload.ts'
