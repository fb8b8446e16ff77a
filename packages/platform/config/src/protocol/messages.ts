/**
 * The messages between an application and the control plane. They carry complete states, never
 * deltas.
 *
 *     application                      control plane
 *        hello   ───────────────────►   answered after the first `apply`
 *                ◄───────────────────   apply    whenever the instance's settings change
 *                ◄───────────────────   check    before a version is published
 *                ◄───────────────────   read     when the control plane has lost its state
 *        report  ───────────────────►   once a second, if there is anything to report
 *        leave   ───────────────────►   a clean shutdown, which does not count as a failure
 */
import type { ShownBy } from '@settee/boot/internal/api'
import * as v from 'valibot'

const name = v.pipe(v.string(), v.maxLength(256))
const nonNegative = v.pipe(v.number(), v.finite(), v.minValue(0))
const Texts = v.record(v.string(), v.string())
const Traffic = v.object({ callCount: nonNegative, errorCount: nonNegative, sumMs: nonNegative })

/** The settings that an instance should apply. */
export const State = v.object({
  version: nonNegative,
  /** When the version was published, by the clock of the control plane. */
  at: nonNegative,
  texts: Texts,
  /** In a rollout by users: the new values, and the percentage of users who get them. */
  trial: v.optional(v.object({ texts: Texts, percent: nonNegative, salt: v.string() })),
})
export type State = ShownBy<typeof State>

export const Declaration = v.record(
  name,
  v.object({
    type: name,
    default: v.string(),
    summary: v.string(),
    schema: v.nullable(v.looseObject({})),
  }),
)

const Identity = v.object({
  id: name,
  lineageId: v.optional(name),
  name,
  namespace: name,
  zone: name,
  version: name,
  labels: v.pipe(v.record(name, name), v.maxEntries(64)),
})

/** The schemas of all messages. An empty `refusal` means success. */
export const messages = {
  hello: {
    request: v.object({
      token: v.string(),
      identity: Identity,
      /** A {@link Declaration} as JSON. All instances of one program send the same text. */
      declared: v.pipe(v.string(), v.maxLength(256 * 1024)),
      /** The version that the instance has applied or cached, and its publish time. */
      has: v.pick(State, ['version', 'at']),
      traffic: Traffic,
      /** Set by a runtime, whose application reads the keys that nothing declares. */
      usesUndeclared: v.optional(v.boolean()),
      /** The client's release of Settee. Release 0.4.0 omits it. */
      release: v.optional(name),
    }),
    /** With `isDenied`, access rules forbid the settings, and the connection carries only reports. */
    response: v.object({
      refusal: v.string(),
      isDenied: v.optional(v.boolean()),
      /** The key of a secret that the control plane cannot decrypt. It then sends no settings. */
      unreadableSecret: v.optional(v.string()),
    }),
  },
  apply: { request: State, response: v.object({ refusal: v.string(), traffic: Traffic }) },
  check: { request: Texts, response: v.object({ refusal: v.string(), traffic: Traffic }) },
  read: { request: v.null(), response: Texts },
  report: {
    request: v.object({ traffic: Traffic, reports: v.record(name, v.unknown()) }),
    response: v.record(name, v.unknown()),
  },
  leave: { request: v.null(), response: v.null() },
}

export type Kind = keyof typeof messages
export type Request<K extends Kind> = ShownBy<(typeof messages)[K]['request']>
export type Response<K extends Kind> = ShownBy<(typeof messages)[K]['response']>

/** The handlers for the messages that one side receives. */
export type MessageHandlers = {
  readonly [K in Kind]?: (request: Request<K>) => Response<K> | Promise<Response<K>>
}

/** The connection to the other side. */
export interface Link {
  /** Rejects with SETTEE_CONFIG_REFUSED, or with the error of the connection. */
  request<K extends Kind>(kind: K, request: Request<K>): Promise<Response<K>>
  close(reason: string): void
}
