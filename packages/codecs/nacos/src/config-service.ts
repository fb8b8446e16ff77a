/** The configuration protocol: read, publish, remove and listen, over HTTP and over gRPC. */
import { systemClock, type Clock } from '@settee/kit/internal'
import { jsonAnswer, resultAnswer } from './answers.ts'
import { answerQuery, createQueryRoutes, withTenant } from './config-queries.ts'
import {
  Configs,
  readListenedConfig,
  readKey,
  type ConfigStore,
  type ListenedConfig,
} from './configs.ts'
import { fieldsOf, textOf, type Fields } from './payload.ts'
import type { HttpCall, NacosService, Session } from './service.ts'
import { checkListenedCount, Subscriber } from './subscriber.ts'

const maxPollMs = 120_000
/** The server responds to a long poll this many ms before the client would time out. */
const pollMarginMs = 500
const [fieldSeparator, lineSeparator] = ['\u0002', '\u0001']

/** Creates the service that serves the documents of `store`, for a server's `services`. */
export function serveConfigs(store: ConfigStore, clock: Clock = systemClock): NacosService {
  const configs = new Configs(store)
  return {
    routes: {
      ...createDocumentRoutes(configs),
      ...createListenerRoute(configs, clock),
      ...createQueryRoutes(configs),
    },
    requests: createRequests(configs, clock),
    listNamespaces: (caller) => configs.list(undefined, caller).map(({ tenant }) => [tenant, 1]),
  }
}

function createDocumentRoutes(configs: Configs): NacosService['routes'] {
  function publish(fields: Fields, call: HttpCall): Promise<void> {
    const { headers } = call
    const entries = { betaIps: headers['betaips'], casMd5: headers['casmd5'], ...fields }
    return configs.write(entries, textOf(fields['content']), call)
  }

  return {
    'GET /nacos/v1/cs/configs'(fields, call) {
      const answer = answerQuery(configs, fields, call)
      if (answer !== undefined) return answer
      const { content, md5, type } = configs.read(readKey(fields), call.caller)
      return {
        text: content,
        headers: { 'Content-MD5': md5, 'Config-Type': encodeURI(type.toWellFormed()) },
      }
    },
    async 'POST /nacos/v1/cs/configs'(fields, call) {
      await publish(fields, call)
      return { text: 'true' }
    },
    async 'DELETE /nacos/v1/cs/configs'(fields, call) {
      // This stops a beta release and keeps the document. No document has one here.
      if (fields['beta'] === 'true')
        return jsonAnswer({ code: 200, message: 'stop beta ok', data: true })
      await configs.write(fields, null, call)
      return { text: 'true' }
    },
    'GET /nacos/v2/cs/config': (fields, { caller }) =>
      resultAnswer(configs.read(readKey(withTenant(fields)), caller).content),
    async 'POST /nacos/v2/cs/config'(fields, call) {
      await publish(withTenant(fields), call)
      return resultAnswer(true)
    },
    async 'DELETE /nacos/v2/cs/config'(fields, call) {
      await configs.write(withTenant(fields), null, call)
      return resultAnswer(true)
    },
  }
}

function createListenerRoute(configs: Configs, clock: Clock): NacosService['routes'] {
  async function waitForChange(
    entries: readonly ListenedConfig[],
    { headers, closed }: HttpCall,
  ): Promise<void> {
    const waitMs = Math.min(Number(headers['long-pulling-timeout']) || 0, maxPollMs) - pollMarginMs
    if (waitMs <= 0 || headers['long-pulling-timeout-no-hangup'] === 'true') return
    if (entries.some((listenedConfig) => configs.isStale(listenedConfig))) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(waitMs, resolve)
    const unsubscribers = entries.map((listenedConfig) =>
      configs.watch(listenedConfig.key, () => configs.isStale(listenedConfig) && resolve()),
    )
    await Promise.race([promise, closed])
    timer.cancel()
    for (const unsubscribe of unsubscribers) unsubscribe()
  }

  return {
    async 'POST /nacos/v1/cs/configs/listener'(fields, call) {
      const lines = textOf(fields['Listening-Configs']).split(lineSeparator).filter(Boolean)
      checkListenedCount(lines.length)
      const entries = lines.map((line) => {
        const [dataId, group, md5, tenant] = line.split(fieldSeparator)
        return readListenedConfig({ dataId, group, md5, tenant }, call.caller)
      })
      await waitForChange(entries, call)
      const changedEntries = entries
        .filter((listenedConfig) => configs.isStale(listenedConfig))
        .map(
          ({ key }) =>
            [key.dataId, key.group, key.tenant].filter(Boolean).join(fieldSeparator) +
            lineSeparator,
        )
      return { text: encodeURIComponent(changedEntries.join('')) }
    },
  }
}

function createRequests(configs: Configs, clock: Clock): NacosService['requests'] {
  const subscribers = new WeakMap<Session, Subscriber>()
  return {
    ConfigQueryRequest: {
      response: 'ConfigQueryResponse',
      handle(body, { session, caller }) {
        const key = readKey(body)
        subscribers.get(session)?.note({ key, md5: configs.md5Of(key), caller })
        const { content, md5, type, at } = configs.read(key, caller)
        return { content, md5, contentType: type, lastModified: at, encryptedDataKey: '' }
      },
    },
    ConfigPublishRequest: {
      response: 'ConfigPublishResponse',
      async handle(body, call) {
        await configs.write(
          { ...body, ...fieldsOf(body['additionMap']) },
          textOf(body['content']),
          call,
        )
        return {}
      },
    },
    ConfigRemoveRequest: {
      response: 'ConfigRemoveResponse',
      handle: (body, call) => configs.write(body, null, call).then(() => ({})),
    },
    ConfigBatchListenRequest: {
      response: 'ConfigChangeBatchListenResponse',
      handle({ listen, configListenContexts }, { session, caller }) {
        const subscriber = subscribers.get(session) ?? new Subscriber(configs, session, clock)
        subscribers.set(session, subscriber)
        const entries = Object.values(fieldsOf(configListenContexts)).map((one) =>
          readListenedConfig(fieldsOf(one), caller),
        )
        for (const listenedConfig of entries) {
          if (listen === false) subscriber.forget(listenedConfig)
          else subscriber.listen(listenedConfig)
        }
        const changedEntries = entries.filter(
          (listenedConfig) => listen !== false && configs.isStale(listenedConfig),
        )
        return { changedConfigs: changedEntries.map(({ key }) => key) }
      },
    },
  }
}
