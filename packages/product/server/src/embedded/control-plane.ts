/** Starts the control plane for one application, inside that application's process. */
import { resolve } from 'node:path'
import {
  bootError,
  exitAfterFailure,
  findMessageStore,
  type RunningApp,
  type StartOptions,
} from '@settee/boot/internal'
import { addSchema, parseEngineAddress } from '@settee/cluster/internal/address'
import { callWithContext, isSetteeError, messageOf, SetteeError } from '@settee/kit/internal'
import { isLoopback } from '@settee/wire/internal'
import { createControlPlane } from '../index.ts'
import { serverError } from '../errors.ts'
import { chooseDataFolder } from './data-folder.ts'
import { FlagNames } from './flag-names.ts'
import { chooseInstanceDefaults, followRole, instanceSettings, waitForLeader } from './instances.ts'
import { schemaSetting } from './schema.ts'
import {
  addDefaults,
  addPrefixes,
  readGivenSettings,
  sharedKeys,
  type Sources,
} from './settings.ts'

/** What the control plane must know about its application. */
export interface Embedding {
  /** The value of `--embedded`: a folder, or the URL of a database. */
  readonly location: string
  /** The settings that the application was given. */
  readonly given: ReadonlyMap<string, string>
  /** The application's own `--data`; empty if it has none. */
  readonly dataDir: string
  /** The option `embeddedSettings`, not yet validated. */
  readonly settings: unknown
}

export interface EmbeddedControlPlane {
  /** The address at which this process reaches the HTTP port. */
  readonly url: string
  /** Says where the state is, without a password. */
  readonly state: string
  readonly listConsole: () => RunningApp['listeners']
  /** Call it when the application has started. */
  readonly attach: (application: RunningApp) => void
  readonly stop: () => Promise<void>
}

/** They differ from those of `settee server`. */
const defaults: Readonly<Record<string, string>> = {
  // Clients ask the HTTP port for the others, so only that port can be in use by another program.
  'tx.port': '0',
  'registry.port': '0',
  'observe.port': '0',
  'cluster.port': '0',
  'cluster.single': 'true',
  // The application's code may block the event loop, which also renews the lease.
  'cluster.lease': '5s',
}

/** @throws SETTEE_EMBEDDED_IN_USE, SETTEE_BOOT_BAD_OPTION, and the errors of `settee server`. */
export async function startControlPlane(
  embedding: Embedding,
  givenSources: Sources,
  { clock, random, onFailed, signal, onFailedStart }: StartOptions,
): Promise<EmbeddedControlPlane> {
  const app = createControlPlane().use(instanceSettings).use(schemaSetting)
  const sources = withPrefixes(() => addDefaults(app.settings, givenSources, embedding.settings))
  const given = withPrefixes(() => readGivenSettings(app.settings, sources))
  const storage = chooseStorage(embedding, given)
  checkAddresses(embedding, given)
  const flagNames = new FlagNames(Object.keys(app.settings), storage.journal !== undefined)
  app.use(flagNames.createModule())
  const flags = Object.entries({ ...chooseDefaults(embedding, given, storage), ...storage })
  const options: StartOptions = {
    argv: [...sources.argv, ...flags.map(([key, text]) => `--${key}=${text}`)],
    env: sources.env,
    ...(clock && { clock }),
    ...(random && { random }),
    onFailed: (error) => (onFailed ?? exitAfterFailure)(flagNames.inError(error)),
    ...(signal && { signal }),
    ...(onFailedStart && { onFailedStart }),
  }
  // Its timers and sockets must not inherit the xid or deadline of the code that starts or stops it.
  const running = await callWithContext({}, () => app.start(options)).catch((error: unknown) => {
    throw explainFailure(error, storage, flagNames, given.get('instances'))
  })
  const stop = (): Promise<void> => callWithContext({}, () => running.stop())
  await waitForLeader(running, signal).catch(async (error: unknown) => {
    await stop()
    throw error
  })
  const listHttp = () => running.listeners.filter(({ name }) => name === 'http')
  const { cluster } = running.context
  return {
    url: listHttp()[0]!
      .address.replace('//0.0.0.0:', '//127.0.0.1:')
      .replace('//[::]:', '//[::1]:'),
    state: cluster
      ? `its state in ${cluster.database}, its messages in ${findMessageStore(running.context)}`
      : `its state in ${storage.data}`,
    listConsole: () => listHttp().map((listener) => ({ ...listener, name: 'console' })),
    attach: ({ context }) => followRole(running, context),
    stop,
  }
}

interface Storage {
  readonly data: string
  readonly journal?: string
}

function chooseStorage({ location, dataDir }: Embedding, given: Embedding['given']): Storage {
  const isDatabase = /^(postgres(ql)?|mysql):\/\//i.test(location)
  // The value is not quoted, because a misspelt URL has a password.
  if (!isDatabase && /^\s*[\w+.-]{2,}:|@.*[:/]/.test(location) && !/^[./]/.test(location))
    throw badOption(
      '--embedded must be a folder, such as ./state, or a URL that begins with postgres:// or mysql://',
    )
  if (given.has('journal'))
    throw badOption(
      '--embedded.journal is not an option; give the URL of the database as --embedded',
    )
  if (!isDatabase && given.has('data'))
    throw badOption('--embedded is a folder already; use --embedded.data only with a database')
  const data = isDatabase ? chooseDataFolder(given) : resolve(location)
  if (dataDir !== '' && resolve(dataDir) === data)
    throw badOption(
      `the application's --data and its embedded control plane both use ${data}; give each its own folder`,
    )
  const journal = given.has('schema') ? addSchema(location, given.get('schema')!) : location
  return { data, ...(isDatabase && { journal }) }
}

function checkAddresses(embedding: Embedding, given: Embedding['given']): void {
  const ownKey = sharedKeys.find((key) => given.has(key))
  if (ownKey !== undefined)
    throw badOption(
      `the application and its embedded control plane share --${ownKey}; set that instead of --embedded.${ownKey}`,
    )
  if (embedding.given.has('tls.ca') && !embedding.given.has('tls.cert'))
    throw badOption(
      'with --tls.ca, the embedded control plane needs a certificate; set --tls.cert and --tls.key',
    )
  // A client looks for a port on loopback at the address where it has found the HTTP port.
  const host = given.get('http.host') ?? '127.0.0.1'
  if (isLoopback(host) || /^[0:.]+$/.test(host) || given.has('host')) return
  throw badOption(
    `--embedded.http.host must be 0.0.0.0, :: or a loopback address; to bind every port to ${host}, use --embedded.host`,
  )
}

/** `--host` and `--allow-plaintext` are not inherited, because they would open the console. */
function chooseDefaults(
  embedding: Embedding,
  given: Embedding['given'],
  { journal }: Storage,
): Record<string, string> {
  const inherited = [...embedding.given].filter(
    ([key]) => sharedKeys.includes(key) || key === 'log.level' || key === 'tls.check-every',
  )
  const ofInstances = chooseInstanceDefaults(given, embedding.given, journal !== undefined)
  return Object.fromEntries(
    [...Object.entries({ ...defaults, ...ofInstances }), ...inherited].filter(
      ([key]) => !given.has(key),
    ),
  )
}

function explainFailure(
  error: unknown,
  { data, journal }: Storage,
  flagNames: FlagNames,
  instances = 'one',
): unknown {
  const isLocked = isSetteeError(error, 'SETTEE_JOURNAL_LOCKED')
  if (!isLocked && !isSetteeError(error, 'SETTEE_CLUSTER_NOT_SINGLE'))
    return renameSettings(error, flagNames.inText)
  const problem = messageOf(error).replace(/; [^;]*$/, '')
  if (instances !== 'one') {
    const message = isLocked
      ? `${problem}; give each instance its own --embedded.data`
      : `${problem}, and cannot hand over, because it was not started with --embedded.instances takeover; stop it before you start this instance`
    return serverError('SETTEE_EMBEDDED_IN_USE', message, { cause: error })
  }
  const schema = journal && parseEngineAddress(journal).schema
  const url = schema ? addSchema('URL', schema) : 'URL'
  const command = `settee server --data ${data}${journal ? ` --journal ${url}` : ''}`
  return serverError(
    'SETTEE_EMBEDDED_IN_USE',
    `an embedded control plane serves only one instance, but ${problem}. To run several ` +
      `instances, stop that one, start "${command}", and set SETTEE_URL in each instance` +
      (journal ? '; or start all with --embedded.instances takeover or replicas' : ''),
    { cause: error },
  )
}

function withPrefixes<Result>(read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    throw renameSettings(error, addPrefixes)
  }
}

function renameSettings(error: unknown, rename: (message: string) => string): unknown {
  if (!isSetteeError(error) || error.code === 'SETTEE_BOOT_START_ABORTED') return error
  const { code, retryable, message, details } = error
  const text = `the embedded control plane cannot start: ${rename(message)}`
  return new SetteeError(code, retryable, text, { cause: error, details })
}

function badOption(message: string): Error {
  return bootError('SETTEE_BOOT_BAD_OPTION', message)
}
