/** Tells whether a settings cache was written with the control plane that a process now has. */
import { hash } from 'node:crypto'
import type { AppContext } from '@settee/boot/internal'
import * as v from 'valibot'

/** @format */
export const CacheOrigin = v.object({
  /** Hashes, because a URL may hold a password. */
  urls: v.array(v.string()),
  /** Hashes that are too short to confirm a guess. */
  tokens: v.array(v.string()),
})
export type CacheOrigin = v.InferOutput<typeof CacheOrigin>

/**
 * `own`: the process has the same token, or without tokens the same URL. `other`: both have
 * changed. `uncertain`: it has a new token at the same URL, or no token and a new URL.
 */
export type OriginMatch = 'own' | 'uncertain' | 'other'

export function originOf({ controlPlane, token }: AppContext): CacheOrigin {
  const shorten = (text: string, length: number): string =>
    hash('sha256', `settee settings origin ${text}`).slice(0, length)
  return {
    urls: controlPlane.urls.map((url) => shorten(url.replace(/\/+$/, ''), 16)),
    tokens: token.isEmpty ? [] : token.accepted.map((one) => shorten(one.reveal(), 4)),
  }
}

export function hasSameUrl(cached: CacheOrigin, current: CacheOrigin): boolean {
  return cached.urls.some((one) => current.urls.includes(one))
}

export function matchOrigin(cached: CacheOrigin, current: CacheOrigin): OriginMatch {
  if (cached.tokens.some((one) => current.tokens.includes(one))) return 'own'
  const hasTokens = cached.tokens.length + current.tokens.length > 0
  if (hasSameUrl(cached, current)) return hasTokens ? 'uncertain' : 'own'
  return hasTokens ? 'other' : 'uncertain'
}
