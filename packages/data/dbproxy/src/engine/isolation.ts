/** Finds the isolation level of a transaction, with as few queries as possible. */
import type { EngineContext } from './engine-context.ts'
import { runQuery, type HeldLink, type Links } from './links.ts'

export type IsolationLevel =
  | 'read uncommitted'
  | 'read committed'
  | 'repeatable read'
  | 'serializable'

export interface IsolationSource {
  readonly engine: EngineContext
  readonly links: Links
  /** The statements that begin the transaction, and its settings, in the order of their effect. */
  readonly beginTexts: readonly string[]
  readonly settingTexts: readonly string[]
  /** Returns a connection that has joined the transaction. */
  join(): Promise<HeldLink>
}

const levelPattern = /read[\s_-]+(?:un)?committed|repeatable[\s_-]+read|serializable/i
const commentPattern = /\/\*[^!].*?\*\/|(?:--|#)[^\n]*/gs
export const mentionsLevel = (text: string): boolean => /isolation/i.test(text)
const levelSql = {
  // Unlike a SELECT, SHOW takes no snapshot.
  postgres: 'SHOW transaction_isolation',
  // The variable's name depends on the server, and AT mode refuses versioned comments.
  mysql: "SHOW VARIABLES WHERE Variable_name IN ('transaction_isolation', 'tx_isolation')",
}

/** The default level of each session, until its next setting. */
const sessionLevels = new WeakMap<Links, { level: IsolationLevel; version: number }>()
/** The level of the last session without a setting for it. */
const usualLevels = new WeakMap<EngineContext, IsolationLevel>()

export async function readIsolationLevel(source: IsolationSource): Promise<IsolationLevel> {
  const known = findKnownLevel(source)
  if (known !== undefined) return known
  const { engine, links, beginTexts, settingTexts } = source
  const rows = await runQuery(await source.join(), levelSql[engine.dialect.name])
  const level = parseLevel(rows[0]!.at(-1)!)!
  if ([...beginTexts, ...settingTexts].some(mentionsLevel)) return level
  sessionLevels.set(links, { level, version: links.settingVersion })
  if (!links.hasSettingText(mentionsLevel)) usualLevels.set(engine, level)
  return level
}

/**
 * Like {@link readIsolationLevel}, but assumes that a new session has the level of the others. That
 * is wrong if its login has options of its own.
 */
export async function guessIsolationLevel(source: IsolationSource): Promise<IsolationLevel> {
  const { engine, links, beginTexts, settingTexts } = source
  const isUsual =
    ![...beginTexts, ...settingTexts].some(mentionsLevel) && !links.hasSettingText(mentionsLevel)
  const guess = findKnownLevel(source) ?? (isUsual ? usualLevels.get(engine) : undefined)
  return guess ?? readIsolationLevel(source)
}

function findKnownLevel(source: IsolationSource): IsolationLevel | undefined {
  const { links, beginTexts, settingTexts } = source
  if (settingTexts.some(mentionsLevel)) return undefined
  const explicitText = beginTexts
    .map((text) => text.replaceAll(commentPattern, ' '))
    .findLast(mentionsLevel)
  if (explicitText !== undefined) return parseLevel(explicitText)
  const cached = sessionLevels.get(links)
  return cached?.version === links.settingVersion ? cached.level : undefined
}

function parseLevel(text: string): IsolationLevel | undefined {
  const [name] = levelPattern.exec(text) ?? []
  return name?.toLowerCase().replace(/[\s_-]+/, ' ') as IsolationLevel | undefined
}
