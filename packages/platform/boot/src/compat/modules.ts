/**
 * The names that the module contract had in release 6ed8e4b. Modules that use them, and code that
 * reads them from a context, keep working; see docs/contributing/deprecated-names.md.
 */
import type { Admission } from '@settee/wire/internal'
import { toSentence } from '../api.ts'
import type { Incident, ListenerInfo, Need, StoryLine, TimelineEvent } from '../api.ts'
import type { LeaderProxy } from '../cluster.ts'
import { setModuleAdapter, type BareContext } from '../module-adapter.ts'
import type { AppContext, ModuleInstance, RunningModule } from '../module.ts'

declare module '../module.ts' {
  interface ModuleInstance {
    /** @deprecated Use `listeners`. */
    readonly doors?: readonly Omit<ListenerInfo, 'name'>[]
    /** @deprecated Use `cannotLeadReason`. */
    handicap?(): string | undefined
    /** @deprecated Use `notReadyReason`. */
    trouble?(): string | undefined
    /** @deprecated Use `incidents`, whose entries have `message` in place of `sentence`. */
    needs?(): readonly Omit<Need, 'module'>[]
    /** @deprecated Use `timeline`, whose entries have `message` in place of `sentence`. */
    story?(key: string): readonly StoryLine[] | Promise<readonly StoryLine[]>
  }

  interface AddedContextMembers {
    /** @deprecated Use `admission`. */
    readonly gate: Admission
    /** @deprecated Use `modules`. */
    readonly parts: readonly RunningModule[]
    /** @deprecated Use `notReadyReasons`, whose entries have `message` in place of `sentence`. */
    readonly troubles: () => readonly { readonly module: string; readonly sentence: string }[]
  }

  interface RunningModule {
    /** @deprecated Use `instance`. */
    readonly part: ModuleInstance
    /** @deprecated Use `leaderProxy`. */
    readonly standIn?: LeaderProxy | undefined
  }
}

setModuleAdapter({ completeContext, createRunningModule })

/** Converts an entry of release 6ed8e4b to the current form. */
export function toMessage<Entry extends { readonly sentence: string }>({
  sentence,
  ...rest
}: Entry): Omit<Entry, 'sentence'> & { readonly message: string } {
  return { ...rest, message: sentence }
}

/** Adds the deprecated members to a context. */
function completeContext(ctx: BareContext): AppContext {
  const troubles = () => ctx.notReadyReasons().map(toSentence)
  return Object.assign(ctx, { gate: ctx.admission, parts: ctx.modules, troubles })
}

/** Pairs a module with its instance, which may use the current or the deprecated hooks. */
export function createRunningModule(
  module: RunningModule['module'],
  originalInstance: ModuleInstance,
): RunningModule {
  const instance = withCurrentHooks(originalInstance)
  let part: ModuleInstance | undefined
  const running: RunningModule = {
    module,
    instance,
    get part() {
      return (part ??= withDeprecatedHooks(originalInstance))
    },
    get standIn() {
      return running.leaderProxy
    },
  }
  return running
}

/** Returns a view of the instance in which each deprecated hook also has its current name. */
function withCurrentHooks<Instance extends Omit<ModuleInstance, 'handlers'>>(
  original: Instance,
): Instance {
  const getters: Record<string, () => unknown> = {}
  const incidents = (): readonly Omit<Incident, 'module'>[] => original.needs!().map(toMessage)
  const timeline = async (key: string): Promise<readonly TimelineEvent[]> =>
    (await original.story!(key)).map(toMessage)
  if ('doors' in original) getters['listeners'] = () => original.doors
  if (original.handicap) getters['cannotLeadReason'] = () => () => original.handicap!()
  if (original.trouble) getters['notReadyReason'] = () => () => original.trouble!()
  if (original.needs) getters['incidents'] = () => incidents
  if (original.story && !(original.timeline && derivedStoryHooks.has(original.story)))
    getters['timeline'] = () => timeline
  return Object.keys(getters).length === 0 ? original : overlay(original, getters)
}

/** The `story` hooks that only call the `timeline` hook of the same instance. */
const derivedStoryHooks = new WeakSet<object>()

/** Creates the deprecated `story` hook from a `timeline` hook. */
export function deriveStory(
  timeline: NonNullable<ModuleInstance['timeline']>,
): NonNullable<ModuleInstance['story']> {
  const story = async (key: string) => (await timeline(key)).map(toSentence)
  derivedStoryHooks.add(story)
  return story
}

/** Returns a view of the instance in which each current hook also has its deprecated name. */
function withDeprecatedHooks(instance: ModuleInstance): ModuleInstance {
  const getters: Record<string, () => unknown> = {}
  const add = (deprecatedName: string, currentName: string, getter: () => unknown): void => {
    if (currentName in instance && !(deprecatedName in instance)) getters[deprecatedName] = getter
  }
  // An instance that extends EventEmitter has a method called `listeners`.
  if (Array.isArray(instance.listeners)) add('doors', 'listeners', () => instance.listeners)
  add('handicap', 'cannotLeadReason', () => instance.cannotLeadReason?.bind(instance))
  add('trouble', 'notReadyReason', () => instance.notReadyReason?.bind(instance))
  add(
    'needs',
    'incidents',
    () => instance.incidents && (() => instance.incidents!().map(toSentence)),
  )
  add('story', 'timeline', () => instance.timeline && deriveStory(instance.timeline.bind(instance)))
  return Object.keys(getters).length === 0 ? instance : overlay(instance, getters)
}

/**
 * Returns a view of `target` with additional properties. Methods and getters run on the target
 * itself, because an instance of a class may have private fields.
 */
export function overlay<Target extends object>(
  target: Target,
  getters: Readonly<Record<PropertyKey, () => unknown>>,
): Target {
  const methods = new WeakMap<object, unknown>()
  const read = (key: PropertyKey): unknown => {
    if (Object.hasOwn(getters, key)) return getters[key]!()
    const value: unknown = Reflect.get(target, key)
    if (typeof value !== 'function') return value
    // A proxy instead of `bind`, because a function such as a guard has properties.
    const apply: ProxyHandler<typeof value>['apply'] = (method, _self, parameters) =>
      Reflect.apply(method, target, parameters)
    if (!methods.has(value)) methods.set(value, new Proxy(value, { apply }))
    return methods.get(value)
  }
  return new Proxy(Object.create(target) as Target, {
    get: (_view, key) => read(key),
    set: (_view, key, value) => Reflect.set(target, key, value),
  })
}
