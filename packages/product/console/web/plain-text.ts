/**
 * Makes users' text safe to display. A name may be binary or very long, or may contain direction
 * marks that reverse the text next to it, so that 0001 reads as 1000.
 */

/**
 * Control and format characters, line separators and lone surrogates. Tabs and line breaks stay. So
 * do joiners between two characters beyond ASCII, which emoji and several scripts need.
 */
const unprintablePattern =
  /(?![\t\n]|\r\n|(?<=[^\p{ASCII}\p{C}])[\u200C\u200D][^\p{ASCII}\p{C}])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\uFFFD]/gu

/** Replaces each invisible character with an escape such as `\u{202e}`. */
export function escapeText(text: string): string {
  return text.replaceAll(unprintablePattern, (one) => `\\u{${one.codePointAt(0)!.toString(16)}}`)
}

/** Cuts a text after `limit` characters, and marks the cut. */
export function shortText(text: string, limit = 80): string {
  if (text.length <= limit) return text
  return `${text.slice(0, limit).replace(/\p{Cs}$/u, '')}…`
}
