/**
 * Lines of JSON of which each vouches for all before it.
 *
 *     {"link":7,"kind":"begin",…,"hash":"9f…"}     SHA-256 of the hash of link 6, in hex, and of
 *     └──────── hashed ────────┘                   this line up to the comma before "hash"
 *
 * There is no key: who can write the journal can also compute all hashes anew. That is found only
 * with a head that was kept elsewhere.
 */
import { hash as digest } from 'node:crypto'
import type { ChainExport } from './api.ts'

/** A place in the chain. */
export type Head = ChainExport['base']

/** What stands before the first link. */
export const origin: Head = { link: 0, hash: '0'.repeat(64) }

const sealLength = ',"hash":""}'.length + origin.hash.length

/** The line that follows `head`, and the head after it. */
export function seal(head: Head, fields: object): Head & { readonly line: string } {
  const link = head.link + 1
  // Escaped, or bytes that are no UTF-8 would be read as the same text.
  const body = JSON.stringify({ link, ...fields })
    .slice(0, -1)
    .replaceAll('\ufffd', '\\ufffd')
  return { link, ...sealBody(head, body) }
}

function sealBody(head: Head, body: string): { readonly hash: string; readonly line: string } {
  const hash = digest('sha256', head.hash + body)
  return { hash, line: `${body},"hash":"${hash}"}` }
}

/** The head as `line` claims it, so that one break does not hide the next; and whether it fits. */
export function readLink(head: Head, line: string): Head & { readonly fits: boolean } {
  const link = head.link + 1
  const fits =
    line.startsWith(`{"link":${link},`) && sealBody(head, line.slice(0, -sealLength)).line === line
  return { link, hash: line.slice(-origin.hash.length - 2, -2), fits }
}

/** As people note it: `7:9f…`. */
export function formatHead({ link, hash }: Head): string {
  return `${link}:${hash}`
}
