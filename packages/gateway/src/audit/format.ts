/** The format of the audit log: one JSON object on each line, and the names of its files. */
import { printable } from '@settee/kit'
import type { AuditEntry } from '../types.ts'

export const auditVersion = 1
/** Longer texts are truncated, because another site chooses some of them. */
export const maxTextLength = 400
/** `audit-TIME-WRITER.jsonl`. Each run of a gateway is a new writer. */
export const auditFilePattern = /^audit-\d{8}T\d{9}Z-(?<writer>[\da-f]+)\.jsonl$/

/** An entry with its wall-clock time in ISO 8601. @format */
export interface StoredEntry extends AuditEntry {
  readonly time: string
}

/** A line about the log itself. @format */
export interface AuditEvent {
  readonly time: string
  /** `unclean-end` and `lost` mean that entries may be or are missing. */
  readonly kind: 'start' | 'stop' | 'unclean-end' | 'lost'
  readonly detail: string
}

const needsEscape = /[^ !#-[\]-~]/

function escape(text: string): string {
  if (text === '' || (text.length <= maxTextLength && !needsEscape.test(text))) return text
  return printable(JSON.stringify(text.slice(0, maxTextLength))).slice(1, -1)
}

/** Builds the line by hand, which is several times faster than `JSON.stringify`. */
export function encodeEntry(time: string, entry: AuditEntry): string {
  const durationMs = Number.isFinite(entry.durationMs) ? Math.round(entry.durationMs * 10) / 10 : 0
  return (
    `{"v":${auditVersion},"time":"${time}","kind":"${entry.kind}","direction":"${entry.direction}"` +
    `,"site":"${escape(entry.site)}","caller":"${escape(entry.caller)}"` +
    `,"resource":"${escape(entry.resource)}","method":"${escape(entry.method)}"` +
    `,"outcome":"${entry.outcome}","code":"${escape(entry.code)}","durationMs":${durationMs}` +
    `,"traceId":"${escape(entry.traceId)}","detail":"${escape(entry.detail)}"` +
    (entry.count === undefined ? '}\n' : `,"count":${entry.count}}\n`)
  )
}

export function encodeEvent({ time, kind, detail }: AuditEvent): string {
  return `{"v":${auditVersion},"time":"${time}","kind":"${kind}","detail":"${escape(detail)}"}\n`
}

export function auditFileName(nowMs: number, writer: string): string {
  return `audit-${new Date(nowMs).toISOString().replaceAll(/[-:.]/g, '')}-${writer}.jsonl`
}
