/** What the command reference says about a noun: its subject, and its section of the console. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootDirectory } from '../pages.ts'

/** A noun without a row is listed without a subject. */
export const subjects: Readonly<Record<string, string>> = {
  access: 'Access rules, tokens and revocations',
  alerts: 'Alert rules, webhooks and mutes',
  application: 'Applications and their instances',
  cluster: 'The nodes of the control plane',
  config: 'Dynamic settings and their rollouts',
  contract: 'Contracts from Java or `.proto` files, and for Java',
  dbproxy: 'The database proxy, and moves between shards',
  gateway: 'Gateways between sites',
  guard: 'Rate limits and circuit breakers',
  job: 'Scheduled and enqueued jobs',
  jraft: 'SOFAJRaft groups',
  kv: 'The key-value store',
  login: 'Users and roles',
  mesh: 'Sidecars',
  mq: 'Topics, messages and dead letters',
  observe: 'Traces and the service map',
  partition: 'The partitions of jobs, sagas and workflows',
  registry: 'Services, their providers and their callers',
  rpc: 'Calls to a service',
  runtime: "The runtime for Dapr's and Layotto's APIs",
  saga: 'Sagas',
  sharding: 'Sharding rules',
  state: 'State, locks and sequences',
  tx: 'Global transactions',
  workflow: 'Workflows',
}

/** The folder of a noun's section below its group, if it is not `NOUN/web`. */
const sectionFolders: Readonly<Record<string, string>> = {
  alerts: 'observe/web/alerts',
  application: 'server/web',
  job: 'scheduler/web',
  partition: 'cluster/web',
  sharding: 'dbproxy/web',
}

/** Returns the English name of the noun's section in the console; undefined if it has none. */
export function readSectionName(noun: string): string | undefined {
  const pattern = `packages/*/${sectionFolders[noun] ?? `${noun}/web`}/{card-messages.ts,card-texts.ts,messages.ts,section.tsx}`
  return globSync(pattern, { cwd: rootDirectory })
    .toSorted()
    .map((path) => /\bnav: '([^']+)'/.exec(readFileSync(join(rootDirectory, path), 'utf8'))?.[1])
    .find((name) => name !== undefined)
}
