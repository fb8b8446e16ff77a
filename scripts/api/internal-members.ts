/** The members that the compiler's option `stripInternal` leaves out of published declarations. */

/** A doc comment with the tag, the first line of its member, and the lines that continue it. */
const internalMember = /^( +)\/\*\*(?:(?!\*\/)[^])*@internal\b[^]*?\*\/\n.*\n(?:\1[ )}>\]].*\n)*/gm

/** @param source must be formatted, because a member ends where its indentation does. */
export function withoutInternalMembers(source: string): string {
  return source.replaceAll(internalMember, '')
}
