/** Chooses the class as which a list, a set or a map is sent to Java. */
import { types } from 'node:util'
import { hasOriginalKeys, listKeys, type Origin } from './origins.ts'

/** The class that is sent for a declared type. An empty name means ArrayList or HashMap. */
const implementations = new Map([
  ['java.lang.Iterable', ''],
  ['java.util.Collection', ''],
  ['java.util.List', ''],
  ['java.util.ArrayList', ''],
  ['java.util.Queue', 'java.util.LinkedList'],
  ['java.util.Deque', 'java.util.LinkedList'],
  ['java.util.concurrent.BlockingQueue', 'java.util.concurrent.LinkedBlockingQueue'],
  ['java.util.concurrent.BlockingDeque', 'java.util.concurrent.LinkedBlockingDeque'],
  ['java.util.Set', 'java.util.HashSet'],
  ['java.util.SequencedSet', 'java.util.LinkedHashSet'],
  ['java.util.SortedSet', 'java.util.TreeSet'],
  ['java.util.NavigableSet', 'java.util.TreeSet'],
  ['java.util.Map', ''],
  ['java.util.HashMap', ''],
  ['java.util.SequencedMap', 'java.util.LinkedHashMap'],
  ['java.util.SortedMap', 'java.util.TreeMap'],
  ['java.util.NavigableMap', 'java.util.TreeMap'],
  ['java.util.concurrent.ConcurrentMap', 'java.util.concurrent.ConcurrentHashMap'],
  ['java.util.concurrent.ConcurrentNavigableMap', 'java.util.concurrent.ConcurrentSkipListMap'],
])

/**
 * The classes that are sent back as they came, each with the declared types that allow it. Every
 * receiver has them, which is not so for the classes of a library.
 */
const keptClasses = new Map([
  ['java.util.LinkedList', /\.(List|Queue|Deque)$/],
  ['java.util.Vector', /\.List$/],
  ['java.util.concurrent.CopyOnWriteArrayList', /\.List$/],
  ['java.util.ArrayDeque', /\.(Queue|Deque)$/],
  ['java.util.concurrent.ConcurrentLinkedQueue', /\.Queue$/],
  ['java.util.HashSet', /\.Set$/],
  ['java.util.LinkedHashSet', /\.(Hash)?Set$/],
  ['java.util.TreeSet', /\.Set$/],
  ['java.util.concurrent.ConcurrentSkipListSet', /\.(Sorted|Navigable)?Set$/],
  ['java.util.LinkedHashMap', /\.(Hash)?Map$/],
  ['java.util.TreeMap', /\.Map$/],
  ['java.util.Hashtable', /\.Map$/],
  ['java.util.concurrent.ConcurrentHashMap', /\.Map$/],
  ['java.util.concurrent.ConcurrentSkipListMap', /\.(Sorted|Navigable|Concurrent)?Map$/],
])

/** For these declared types, any other collection from Java keeps at least its order. */
const orderedClasses = new Map([
  ['java.util.Set', 'java.util.LinkedHashSet'],
  ['java.util.HashSet', 'java.util.LinkedHashSet'],
  ['java.util.Map', 'java.util.LinkedHashMap'],
  ['java.util.HashMap', 'java.util.LinkedHashMap'],
])

export function defaultClassOf(declaredName: string): string {
  return implementations.get(declaredName) ?? declaredName
}

export function isKeptClass(className: string): boolean {
  return keptClasses.has(className)
}

/** A changed collection loses its class, which might sort, merge or refuse the new content. */
export function chooseClass(declaredName: string, collection: object, origin: Origin): string {
  const { className } = origin
  if (className === undefined) return defaultClassOf(declaredName)
  const allowedTypes = declaredName.startsWith('java.') ? keptClasses.get(className) : undefined
  const isAllowed =
    allowedTypes !== undefined &&
    (allowedTypes.test(declaredName) || /\.(Collection|Iterable)$/.test(declaredName))
  if (isAllowed && hasOriginalKeys(collection, origin) && canHold(className, collection, origin)) {
    return className
  }
  const hasOrder = listKeys(collection).length > 1
  return (hasOrder ? orderedClasses.get(declaredName) : undefined) ?? defaultClassOf(declaredName)
}

function canHold(className: string, collection: object, { keys = [] }: Origin): boolean {
  // Hessian drops the comparator, without which Java cannot sort most objects.
  if (/Tree|SkipList/.test(className)) {
    if (keys.some((key) => typeof key === 'object' && !types.isDate(key))) return false
  }
  if (!/Concurrent\w+Map|Hashtable/.test(className)) return true
  const values = types.isMap(collection) ? [...collection.values()] : Object.values(collection)
  return values.every((value) => value !== null && value !== undefined)
}
