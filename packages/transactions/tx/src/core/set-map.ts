/** Maintains a map of sets in which no set is empty, so that unused keys take no memory. */

export function addToSet<Item>(sets: Map<string, Set<Item>>, key: string, item: Item): void {
  let items = sets.get(key)
  if (items === undefined) sets.set(key, (items = new Set()))
  items.add(item)
}

export function deleteFromSet<Item>(sets: Map<string, Set<Item>>, key: string, item: Item): void {
  const items = sets.get(key)
  if (items?.delete(item) === true && items.size === 0) sets.delete(key)
}
