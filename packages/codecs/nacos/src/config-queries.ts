/** The HTTP queries of tools and scripts: the search for documents, their details and their history. */
import { hash } from 'node:crypto'
import type { Caller } from '@settee/kit/internal'
import { jsonAnswer, pageOf, resultAnswer } from './answers.ts'
import { readKey, type Configs, type ConfigVersion } from './configs.ts'
import { errorCodeOf, errorCodes, refusal } from './errors.ts'
import { textOf, type ConfigKey, type Fields } from './payload.ts'
import type { HttpAnswer, HttpCall, NacosService } from './service.ts'

/** Settee stores neither, so no answer to a search for them would be right. */
const unsupportedFilters = ['appName', 'config_tags']

/** The API v2 calls the tenant `namespaceId`. */
export function withTenant(fields: Fields): Fields {
  return { ...fields, tenant: fields['namespaceId'] || fields['tenant'] }
}

/** Serves `GET /v1/cs/configs` if a field asks for more than the content of one document. */
export function answerQuery(
  configs: Configs,
  fields: Fields,
  { caller }: HttpCall,
): HttpAnswer | undefined {
  const unsupported = ['export', 'exportV2', 'beta'].find((name) => fields[name] === 'true')
  if (unsupported) throw refusal(errorCodes.unsupported, `${unsupported}=true is not served`)
  if (fields['search']) return jsonAnswer(search(configs, fields, caller))
  if (fields['show'] !== 'all') return undefined
  try {
    return jsonAnswer(describe(configs, readKey(fields), caller))
  } catch (error) {
    if (errorCodeOf(error) === errorCodes.noConfig) return { text: '' }
    throw error
  }
}

export function createQueryRoutes(configs: Configs): NacosService['routes'] {
  type Query = (fields: Fields, caller: Caller | undefined) => unknown
  const v1 = (query: Query) => (fields: Fields, call: HttpCall) =>
    jsonAnswer(query(fields, call.caller))
  const v2 = (query: Query) => (fields: Fields, call: HttpCall) =>
    resultAnswer(query(withTenant(fields), call.caller))
  const listAll: Query = (fields, caller) =>
    configs.list(textOf(fields['tenant']), caller).map((key) => {
      const { type, at } = configs.read(key, caller)
      return { id: idOf(key), ...key, appName: '', type, lastModified: at }
    })
  const historyOf = (fields: Fields, caller: Caller | undefined) =>
    describeHistory(readKey(fields), configs.listVersions(readKey(fields), caller))
  return {
    'GET /nacos/v2/cs/config/searchDetail': v1((fields, caller) =>
      search(configs, { search: 'blur', ...withTenant(fields) }, caller),
    ),
    'GET /nacos/v1/cs/history/configs': v1(listAll),
    'GET /nacos/v2/cs/history/configs': v2(listAll),
    'GET /nacos/v2/cs/history/list': v2((fields, caller) =>
      pageOf(historyOf(fields, caller), fields, (entry) => ({ ...entry, content: null })),
    ),
    'GET /nacos/v2/cs/history': v2(
      (fields, caller) => historyOf(fields, caller).find(({ id }) => id === fields['nid']) ?? null,
    ),
    'GET /nacos/v2/cs/history/previous': v2((...all) => historyOf(...all)[0] ?? null),
  }
}

function search(configs: Configs, fields: Fields, caller: Caller | undefined): Fields {
  const isBlur = fields['search'] === 'blur'
  if (!isBlur && fields['search'] !== 'accurate')
    throw refusal(errorCodes.invalid, 'search must be accurate or blur')
  const unsupported = unsupportedFilters.find((name) => fields[name])
  if (unsupported) throw refusal(errorCodes.unsupported, `a search by ${unsupported} is not served`)
  const filterOf = (name: string): ((text: string) => boolean) => {
    const pattern = textOf(fields[name])
    const parts = isBlur ? pattern.split(/\*+/) : [pattern]
    return (text) => pattern === '' || matchesParts(text, parts)
  }
  const [isDataId, isGroup] = [filterOf('dataId'), filterOf('group')]
  const isContent = filterOf('config_detail')
  const types = textOf(fields['types']).split(',').filter(Boolean)
  const keys = configs.list(textOf(fields['tenant']), caller).filter((key) => {
    if (!isDataId(key.dataId) || !isGroup(key.group)) return false
    const { content, type } = configs.read(key, caller)
    return isContent(content) && (types.length === 0 || types.includes(type))
  })
  return pageOf(keys, fields, (key) => describe(configs, key, caller))
}

/** Whether the text consists of the parts, with any text between them. */
function matchesParts(text: string, parts: readonly string[]): boolean {
  const [first, last] = [parts[0]!, parts.at(-1)!]
  if (parts.length === 1) return text === first
  if (!text.startsWith(first) || !text.endsWith(last)) return false
  let position = first.length
  for (let i = 1; i < parts.length - 1; i++) {
    const start = text.indexOf(parts[i]!, position)
    if (start < 0) return false
    position = start + parts[i]!.length
  }
  return position <= text.length - last.length
}

function describe(configs: Configs, key: ConfigKey, caller: Caller | undefined): Fields {
  const { content, md5, type, at: modifyTime } = configs.read(key, caller)
  const unused = { encryptedDataKey: '', appName: '' }
  return { id: idOf(key), ...key, content, md5, ...unused, type, modifyTime }
}

/** Tools read the id as a 64-bit number. */
function idOf({ tenant, group, dataId }: ConfigKey): string {
  return String(hash('sha1', JSON.stringify([tenant, group, dataId]), 'buffer').readUIntBE(0, 6))
}

/**
 * Returns the changes, newest first. As in Nacos, an update or deletion has the content from before
 * it, and an insertion has its own.
 */
function describeHistory(key: ConfigKey, versions: readonly ConfigVersion[]) {
  const entries = versions.map(({ version, content, by, at }, index) => {
    const before = versions[index - 1]?.content ?? null
    const time = new Date(at).toISOString().replace('Z', '+00:00')
    return {
      id: String(version),
      ...key,
      content: before ?? content,
      srcUser: by,
      opType: content === null ? 'D' : before === null ? 'I' : 'U',
      publishType: 'formal',
      createdTime: time,
      lastModifiedTime: time,
    }
  })
  return entries.toReversed()
}
