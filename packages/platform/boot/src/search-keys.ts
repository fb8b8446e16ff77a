/** Finds the key in a text that someone has pasted from a log line, a chat message or an address. */

const invisible = /[\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g
/** What surrounds a key, and is hardly ever a part of it. */
const quotes = /^[\s"`“”「『]+|[\s"`“”」』,;，。；]+$/g
/** What may also be a part of a key, as in `pay(7)`. */
const surrounding = /^[\s"'`“”‘’「『<([]+|[\s"'`“”‘’」』>)\].,;!?，。；]+$/g
/** Such as `customer = c42`, `xid: 7` or `"business_key":"order-42"`. */
const labelled = /^(?<name>\p{L}[\p{L}\p{N}_.-]*)(?:"?\s*=|":|:\s)\s*["'`]?(?<value>.+)$/u
const traceParent = /^00-(?<traceId>[\da-f]{32})-[\da-f]{16}-[\da-f]{2}$/i

/** Returns the keys to search for, the most literal one first. */
export function listSearchKeys(text: string): readonly string[] {
  const visible = text.replaceAll(invisible, '')
  const keys = [quotes, surrounding].flatMap((pattern) => {
    const inner = visible.replaceAll(pattern, '')
    const segment = lastSegmentOf(inner)
    return (segment === undefined ? [inner, decode(inner)] : [decode(segment)]).flatMap(listParts)
  })
  return [...new Set([text, ...keys])].filter((key) => key !== '')
}

function listParts(plain: string): readonly string[] {
  const { name, value = plain } = labelled.exec(plain)?.groups ?? {}
  const bare = traceParent.exec(value)?.groups!['traceId'] ?? value
  return [plain, ...(name === undefined ? [] : [`${name}=${value}`]), bare]
}

/** The address of a console page ends with the id of what it shows. */
function lastSegmentOf(text: string): string | undefined {
  return /^https?:\/\/\S*#\S*\/([^/?]+)(?:\?|$)/.exec(text)?.[1]
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    // A percent sign that begins no escape is part of the key.
    return text
  }
}
