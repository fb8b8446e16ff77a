/** Builds and runs the Spring application of ../../java/spring. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestDatabase } from '@settee/interop/databases'
import { buildJava, unverifiedStart, type JavaBuild } from '@settee/interop/java'
import { startServer } from '@settee/interop/server'
import { createTemporaryFolder } from '@settee/test-support/folder'

export const projectFolder = join(import.meta.dirname, '../../java/spring')
export const configFile = join(projectFolder, 'src/main/resources/application.yml')
const logFolder = join(import.meta.dirname, '../../target/spring')

/** The defaults of a few seconds would make the checks fail on a busy machine. */
const timeoutProperties = [
  'nacos.remote.client.grpc.server.check.timeout',
  'nacos.remote.client.grpc.timeout',
  'namingRequestTimeout',
  'spring.cloud.nacos.config.timeout',
  'seata.transport.rpc-rm-request-timeout',
  'seata.transport.rpc-tm-request-timeout',
  'rocketmq.producer.send-message-timeout',
]

export interface OrderServiceOptions {
  readonly port: number
  readonly nacos: string
  readonly nameServer: string
  readonly database: TestDatabase
}

export function buildOrderService(): JavaBuild {
  return buildJava(projectFolder, '3.2.9')
}

/** Resolves when the application answers. Its logs are in `interop/target/spring`. */
export async function startOrderService(
  stack: AsyncDisposableStack,
  { port, nacos, nameServer, database }: OrderServiceOptions,
): Promise<void> {
  const folder = createTemporaryFolder(stack)
  const config = readFileSync(configFile, 'utf8')
    .replace('settee.example:8848', nacos)
    .replace('settee.example:9876', nameServer)
    .replace('jdbc:postgresql://db.example:5432/orders', database.jdbcUrl)
  writeFileSync(join(folder, 'application.yml'), config)
  rmSync(logFolder, { recursive: true, force: true })
  mkdirSync(logFolder, { recursive: true })
  const properties = {
    ...Object.fromEntries(timeoutProperties.map((name) => [name, 60_000])),
    'spring.cloud.openfeign.client.config.default.read-timeout': 120_000,
    'spring.config.location': join(folder, 'application.yml'),
    'spring.datasource.username': database.user,
    'spring.datasource.password': database.password,
    'spring.cloud.nacos.discovery.ip': '127.0.0.1',
    'server.address': '127.0.0.1',
    'server.port': port,
    'user.home': folder,
    'java.io.tmpdir': folder,
    'logging.file.name': join(logFolder, 'order.log'),
    'JM.LOG.PATH': logFolder,
    'rocketmq.log.root': logFolder,
  }
  await startServer(stack, `http://127.0.0.1:${port}/price`, 'java', [
    '-Xmx384m',
    ...unverifiedStart,
    ...Object.entries(properties).map(([name, value]) => `-D${name}=${value}`),
    '-cp',
    buildOrderService().classPath,
    'example.shop.OrderApplication',
  ])
}
