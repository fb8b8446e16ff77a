/** The headers that accompany the key of a TCC action. */

/**
 * `repeat`: the caller has sent this try before. `renamed`: the key has a former name of the caller's
 * site. `search`: the name in the key is a guess, so report a pending try under another name.
 */
export type ActionFlag = 'repeat' | 'renamed' | 'search'

/** The header or attachment that tells a provider more about a key: a list of {@link ActionFlag}. @format */
export const actionFlagsHeader = 'settee-action-flags'

/** The header or attachment that carries the time of a try's branch to the other gateway. @format */
export const actionTimeHeader = 'settee-action-time'
