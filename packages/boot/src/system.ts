/** What exists once in a process, whatever runs in it: overview, needs, stories, changes. */
import { messageOf } from '@settee/kit'
import {
  systemApi,
  type Door,
  type Need,
  type Overview,
  type StoryEntry,
  type StoryLine,
} from './api.ts'
import type { AppOptions } from './app.ts'
import { bootError } from './errors.ts'
import { measureHouse } from './metrics.ts'
import { defineModule, type House, type Module, type RunningPart } from './module.ts'

/** Most entries of a story. */
const maxStoryLength = 500

export function systemModule({ version = '' }: AppOptions): Module {
  return defineModule({
    name: 'system',
    summary: 'What all parts of the process have in common.',
    api: systemApi,
    create(house) {
      let startedAt = house.clock.now()
      const needs = createNeedReader(house)
      return {
        async start() {
          startedAt = house.clock.now()
          measureHouse(house, () => needs().length)
        },
        isLocal: (path, query) => path === '/overview' && query.get('own') === 'true',
        needs: () => findBreak(house, startedAt),
        handlers: {
          overview: ({ own }) => ({
            name: house.identity.name,
            namespace: house.identity.namespace,
            version,
            startedAt,
            now: house.clock.now(),
            memoryBytes: process.memoryUsage.rss(),
            dataDir: house.dataDir,
            doors: doorsOf(house),
            troubles: house.troubles(),
            ...(house.parts.some(({ part }) => part.login) && { hasLogin: true }),
            needCount: own ? 0 : needs().length,
            node: nodeOf(house),
          }),
          needs,
          find: ({ key }) => storyOf(house, key, needs),
          changes: ({ limit }) => house.changes.list(limit),
          chain: () => house.changes.chain,
          exportChanges: () => house.changes.export(),
          noteBreak({ mark }) {
            const { chain } = house.changes
            if (chain.break?.mark === mark) return chain
            throw bootError('SETTEE_HTTP_NOT_FOUND', 'the chain has no break with this mark')
          },
        },
      }
    },
  })
}

function nodeOf({ cluster, troubles, parts }: House): Overview['node'] {
  if (cluster === undefined) return undefined
  const { self, leader, peers, isCurrent } = cluster
  const hearsLeader = peers.some(({ id, isHeard }) => isHeard && id === leader?.id)
  return {
    id: self.id,
    role: isCurrent ? 'leader' : hearsLeader && troubles().length === 0 ? 'follower' : 'waiting',
    silent: peers.filter(({ isSilent }) => isSilent).map(({ id }) => id),
    starting: isCurrent ? parts.flatMap(({ module, standIn }) => (standIn ? module.name : [])) : [],
  }
}

/** It waits until the record itself says that somebody has seen this very break. */
function findBreak({ changes }: House, since: number): readonly Omit<Need, 'module'>[] {
  const values = changes.chain.break
  if (values === null) return []
  const notes = changes
    .list(Infinity)
    .filter(({ method, outcome }) => method === 'noteBreak' && outcome === 'done')
  if (notes.some(({ request }) => request['mark'] === values.mark)) return []
  const sentence = `the record of changes was altered at link ${values.link}; compare it with a backup, find out who can write to the journal, then run settee note-break ${values.mark}`
  return [{ id: 'chain', kind: 'chainBroken', sentence, values, since, page: '/changes' }]
}

/** What the process listens on. */
export function doorsOf({ parts }: Pick<House, 'parts'>): readonly Door[] {
  return parts.flatMap(({ module: { name }, part, standIn }) =>
    ((standIn ?? part).doors ?? []).map((door) => ({ name, ...door })),
  )
}

/** What waits for a person in one part. Throws what that throws. */
export function needsOf({ module, part, standIn }: RunningPart): readonly Need[] {
  if (standIn !== undefined) return []
  return (part.needs?.() ?? []).map((need) => ({ module: module.name, ...need }))
}

/** Reads those of all parts, the longest wait first. A part that cannot tell needs a person itself. */
function createNeedReader({ parts, clock }: House): () => readonly Need[] {
  const failsSince = new Map<RunningPart, number>()
  function read(running: RunningPart): readonly Need[] {
    try {
      const needs = needsOf(running)
      failsSince.delete(running)
      return needs
    } catch (error) {
      const [module, problem] = [running.module.name, messageOf(error)]
      const since = failsSince.get(running) ?? clock.now()
      failsSince.set(running, since)
      const sentence = `what waits in ${module} cannot be read: ${problem}; look at its pages, and report this defect`
      const [id, values] = [`unreadable/${module}`, { module, problem }]
      return [{ id, module, kind: 'unreadable', sentence, values, since, page: '/' }]
    }
  }
  return () => parts.flatMap(read).toSorted((one, other) => one.since - other.since)
}

async function storyOf(
  house: House,
  key: string,
  needs: () => readonly Need[],
): Promise<readonly StoryEntry[]> {
  const { parts, changes } = house
  const told = await Promise.all(
    parts.map(async (running) =>
      (await askForStory(house, running, key)).map((entry) => ({
        module: running.module.name,
        ...entry,
      })),
    ),
  )
  const changed = changes
    .list(maxStoryLength)
    .filter(({ request }) => Object.values(request).includes(key))
    .map(({ at, module, method, request, sentence, by, why }) => ({
      at,
      module,
      kind: `change.${method}`,
      sentence,
      subject: by,
      why,
      values: Object.fromEntries(
        Object.entries(request).map(([name, value]) => [name, String(value)]),
      ),
      page: '/changes',
    }))
  const all = [...told.flat(), ...changed].toSorted((one, other) => one.at - other.at)
  const entries = foldRepeats(all)
  // What waits is told last on the page where it is settled.
  const waiting = new Set(
    needs().map(({ page }) => entries.findLast((entry) => entry.page === page)),
  )
  return entries
    .slice(-maxStoryLength)
    .map((entry) => ({ ...entry, needsPerson: waiting.has(entry) }))
}

/** One part that fails must neither silence the others, nor seem to know nothing. */
async function askForStory(
  { clock }: House,
  { module: { name }, part, standIn }: RunningPart,
  key: string,
): Promise<readonly StoryLine[]> {
  try {
    if (standIn && part.story) throw new Error('it is starting on a new leader')
    return (await part.story?.(key)) ?? []
  } catch (error) {
    const sentence = `what ${name} knows is missing here`
    const why = messageOf(error)
    return [
      { at: clock.now(), kind: 'untold', sentence, subject: name, why, values: {}, page: '/' },
    ]
  }
}

/** What is tried again and again is one entry, so that it does not hide the others. */
function foldRepeats(
  lines: readonly (StoryLine & { readonly module: string })[],
): readonly Omit<StoryEntry, 'needsPerson'>[] {
  const entries: Omit<StoryEntry, 'needsPerson'>[] = []
  for (const line of lines) {
    const last = entries.at(-1)
    const isRepeated =
      last !== undefined &&
      (['module', 'sentence', 'subject', 'why'] as const).every((name) => last[name] === line[name])
    if (isRepeated) entries.splice(-1, 1, { ...last, count: last.count + 1, lastAt: line.at })
    else entries.push({ ...line, count: 1, lastAt: line.at })
  }
  return entries
}
