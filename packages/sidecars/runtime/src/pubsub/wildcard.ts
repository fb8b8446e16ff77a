/** Topics with wildcards. A level of a topic ends at a slash or a dot. */

/** `+` and `*` as a whole level, `#` as the last level, and `*` at the end. */
const wildcardPattern = /((?:^|[/.])#$|\*$|(?<=^|[/.])[+*](?=$|[/.]))/

export interface Wildcard {
  /** The text with which every matching topic begins. */
  readonly prefix: string
  readonly matches: (topic: string) => boolean
}

/** Returns undefined for a topic without wildcards, such as `c++`. */
export function parseWildcard(topic: string): Wildcard | undefined {
  const parts = topic.split(wildcardPattern)
  if (parts.length === 1) return undefined
  // As in MQTT, a dot is an ordinary character in a name that has slashes.
  const level = topic.includes('/') || !topic.includes('.') ? '[^/]*' : '[^.]*'
  const toSource = (part: string, at: number): string => {
    if (at % 2 === 0) return RegExp.escape(part)
    if (part.length === 2) return `(?:${RegExp.escape(part[0]!)}.*)?`
    const isLast = at === parts.length - 2 && parts.at(-1) === ''
    return part === '+' || !isLast ? level : '.*'
  }
  const pattern = new RegExp(`^${parts.map(toSource).join('')}$`, 's')
  return { prefix: parts[0]!, matches: (name) => pattern.test(name) }
}
