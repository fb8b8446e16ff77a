/** The admin API for access rules, service tokens, revocations and observed traffic. */
import {
  Applied,
  countUpTo,
  requestFields,
  withPreconditions,
  type ShownBy,
} from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const { text, whole, dryRun, ifVersion } = requestFields
const matching = (pattern: RegExp, form: string, summary: string) =>
  v.pipe(v.string(), v.regex(pattern, `must be ${form}`), v.description(summary))

const Action = v.picklist([
  'provide',
  'call',
  'send',
  'consume',
  'enqueue',
  'run',
  'read',
  'readSecrets',
  'readState',
  'writeState',
  'acquire',
  'next',
  'readKeys',
  'writeKeys',
  'consumeGroup',
  'begin',
  'register',
])
const Outcome = v.picklist(['allowed', 'wouldRefuse', 'refused'])
const nameForm = 'up to 100 letters, digits and . _ -, beginning with a letter or digit'
const name = matching(/^[a-z\d][\w.-]{0,99}$/i, nameForm, 'Name of the rule file, without .yaml.')
const service = matching(
  /^(?!anonymous$)[A-Za-z\d][\w.-]{0,99}$/,
  `${nameForm}, and not "anonymous"`,
  'Name of the service, as rules name it.',
)
export const fingerprintPattern = /^(?:[\da-f]{64}|[\da-f]{2}(?::[\da-f]{2}){31})$/i
const fingerprint = matching(
  fingerprintPattern,
  '64 hexadecimal digits, with or without colons',
  'SHA-256 fingerprint of the certificate. The command also takes a PEM file.',
)
/** Passes any value on. `v.record` would turn a list into an empty file, which restricts nothing. */
const values = v.pipe(
  v.unknown(),
  v.metadata({ type: 'object' }),
  v.description('The content of the file.'),
)
const noFields = v.object({})

const FileRow = v.object({
  name: v.string(),
  mode: v.picklist(['enforce', 'monitor']),
  version: v.number(),
  changedAt: v.number(),
  ruleCount: v.number(),
})
export type FileRow = ShownBy<typeof FileRow>
const FileChange = v.object({ ...Applied.entries, warnings: v.array(v.string()) })

const UnusedRow = v.object({
  file: v.string(),
  /** A section, `contracts.CONTRACT.methods`, or `callers`. */
  place: v.string(),
  name: v.string(),
  /** Why the name is most likely wrong; empty if it looks right. */
  mistake: v.string(),
})
export type UnusedRow = ShownBy<typeof UnusedRow>

const TokenRow = v.object({
  id: v.string(),
  service: v.string(),
  createdAt: v.number(),
  revokedAt: v.nullable(v.number()),
  /** The connected processes that use it. */
  instanceCount: v.number(),
})
export type TokenRow = ShownBy<typeof TokenRow>
const CertificateRow = v.object({ fingerprint: v.string(), revokedAt: v.number() })
export type CertificateRow = ShownBy<typeof CertificateRow>

const TrafficRow = v.object({
  /** `anonymous` for clients without a verified identity. */
  caller: v.string(),
  action: Action,
  resource: v.string(),
  /** The method of a contract, or the key of a setting; may be empty. */
  member: v.string(),
  allowed: v.number(),
  /** Served, although a file in monitor mode would refuse it. Not included in `allowed`. */
  wouldRefuse: v.number(),
  refused: v.number(),
  lastSeenAt: v.number(),
  /** The application that first reported it; empty if the control plane has seen it itself. */
  reportedBy: v.string(),
})
export type TrafficRow = ShownBy<typeof TrafficRow>

const InstanceRow = v.object({
  application: v.string(),
  namespace: v.string(),
  id: v.string(),
  ip: v.string(),
  /** The verified identity, and the token id or fingerprint; null for an anonymous process. */
  caller: v.nullable(v.string()),
  credential: v.nullable(v.string()),
  /**
   * `ahead`: it has changes that the control plane has lost. `unsupported`: it
   * lacks the module `access`. `refused`: it cannot read the update; see `problem`.
   */
  state: v.picklist(['current', 'pending', 'ahead', 'refused', 'unsupported']),
  /** The version of its rules; null if it has not reported one. */
  version: v.nullable(v.number()),
  problem: v.string(),
})
export type InstanceRow = ShownBy<typeof InstanceRow>
const Instances = v.object({
  version: v.number(),
  instances: v.array(InstanceRow),
})

const contract = defineContract('settee.Access', {
  list: method({
    http: 'GET /rules',
    summary: 'List the files of access rules.',
    request: noFields,
    response: v.array(FileRow),
  }),
  show: method({
    http: 'GET /rules/:name',
    summary: 'Show a file of access rules.',
    request: v.object({ name }),
    response: v.object({ ...FileRow.entries, values: v.unknown() }),
  }),
  set: method({
    http: 'POST /rules/:name',
    role: 'admin',
    summary: 'Create or replace a file of access rules.',
    applies: 'access',
    maxBodyBytes: 2 ** 20,
    request: v.object({
      name,
      values,
      ifVersion,
      dryRun,
    }),
    response: FileChange,
  }),
  delete: method({
    http: 'POST /rules/:name/delete',
    role: 'admin',
    summary: 'Delete a file of access rules. What no other file covers is then allowed.',
    request: v.object({ name, ifVersion, dryRun }),
    response: FileChange,
  }),
  check: method({
    http: 'GET /check',
    summary: 'Show whether a caller may do an action on a resource, and by which rule.',
    request: v.object({
      caller: text('Name of the caller, or anonymous.', 512),
      action: Action,
      resource: text('Name of the resource; for keys also PREFIX*, which checks the range.', 512),
      member: v.optional(text('Name of the method.', 512), ''),
    }),
    response: v.object({
      outcome: Outcome,
      message: v.string(),
      /** Null if no rule covers the action. `callers` are the united lists of the files. */
      rule: v.nullable(
        v.object({ path: v.string(), files: v.array(v.string()), callers: v.array(v.string()) }),
      ),
    }),
  }),
  unused: method({
    http: 'GET /unused',
    summary: 'List the names in rules that have matched nothing.',
    request: noFields,
    response: v.array(UnusedRow),
  }),
  acceptUnused: method({
    http: 'POST /rules/:name/accept-unused',
    role: 'admin',
    summary: 'Confirm that the unused names in a rule file are right, which ends their incident.',
    // `ifMatch` lists the names.
    maxBodyBytes: 2 ** 21,
    request: v.object({ name, only: v.optional(text('Accept only this name.', 512)) }),
    response: v.array(UnusedRow),
  }),
  traffic: method({
    http: 'GET /traffic',
    role: 'operator',
    summary: 'List who has used which resource; refused attempts come first.',
    request: v.object({
      search: v.optional(text('Part of the name of a caller or resource.'), ''),
      outcome: v.optional(
        v.pipe(Outcome, v.description('Only traffic that has had this outcome.')),
      ),
      limit: countUpTo(50_000, 200),
      skip: requestFields.skip,
    }),
    response: v.object({
      since: v.number(),
      /** The attempts that are in no row, because a limit was reached. */
      overflowCount: v.number(),
      /** The number of matching rows, including those beyond the limit. */
      rowCount: v.number(),
      rows: v.array(TrafficRow),
    }),
  }),
  draft: method({
    http: 'GET /draft',
    role: 'operator',
    summary: 'Draft a rule file that allows the observed traffic.',
    request: noFields,
    response: v.object({ yaml: v.string(), warnings: v.array(v.string()) }),
  }),
  instances: method({
    http: 'GET /instances',
    summary: 'List the connected processes, their identities and their versions of the rules.',
    request: noFields,
    response: Instances,
  }),
  publish: method({
    http: 'POST /publish',
    role: 'admin',
    summary: 'After a restore, make processes replace their newer rules and revocations.',
    request: noFields,
    response: Instances,
  }),
  tokens: method({
    http: 'GET /tokens',
    summary: 'List the service tokens, without their secrets.',
    request: noFields,
    response: v.array(TokenRow),
  }),
  createToken: method({
    http: 'POST /tokens',
    role: 'admin',
    summary: 'Create a token for a service, and show it once.',
    request: v.object({ service }),
    response: v.object({ id: v.string(), service: v.string(), token: v.string() }),
  }),
  revokeToken: method({
    http: 'POST /tokens/:id/revoke',
    role: 'admin',
    summary: 'Revoke a service token for good, and close its connections.',
    request: v.object({
      id: matching(/^[\da-f]{16}$/, '16 hexadecimal digits', 'Id of the token, as in the list.'),
    }),
    response: TokenRow,
  }),
  certificates: method({
    http: 'GET /certificates',
    summary: 'List the revoked certificates.',
    request: noFields,
    response: v.array(CertificateRow),
  }),
  revokeCertificate: method({
    http: 'POST /certificates/:fingerprint/revoke',
    role: 'admin',
    summary: 'Revoke a certificate, and close its connections.',
    request: v.object({ fingerprint }),
    response: v.array(CertificateRow),
  }),
  restoreCertificate: method({
    http: 'POST /certificates/:fingerprint/restore',
    role: 'admin',
    summary: 'Accept a revoked certificate again.',
    request: v.object({ fingerprint }),
    response: v.array(CertificateRow),
  }),
  policy: method({
    http: 'GET /policy',
    role: 'service',
    summary: 'Show the rules, public keys and revocations, as processes load them at startup.',
    request: v.object({
      rulesStamp: v.optional(whole('Omit the rules unless their stamp is greater.'), 0),
      credentialsStamp: v.optional(whole('The same for keys and revocations.'), 0),
      mergedStamp: v.optional(whole('The stamp of those that were added to lost ones.'), 0),
    }),
    response: v.looseObject({ format: v.number() }),
  }),
})

export function normalizeFingerprint(written: string): string {
  return written.replaceAll(':', '').toLowerCase()
}

const sameFile = {
  read: 'list',
  select: (files: readonly FileRow[], request: Pick<FileRow, 'name'>) =>
    files.find((one) => one.name === request.name)?.version,
} as const

const sameRevocation = {
  read: 'certificates',
  select: (rows: readonly CertificateRow[], request: Pick<CertificateRow, 'fingerprint'>) => ({
    revokedAt:
      rows.find((one) => one.fingerprint === normalizeFingerprint(request.fingerprint))
        ?.revokedAt ?? null,
  }),
} as const

export const accessApi = withPreconditions(contract, {
  set: sameFile,
  delete: sameFile,
  acceptUnused: {
    read: 'unused',
    select: (rows, request) =>
      rows
        .filter((one) => one.file === request.name && (request.only ?? one.name) === one.name)
        .map((one) => `${one.place} ${one.name}`)
        .toSorted(),
  },
  publish: { read: 'instances', select: ({ version }) => version },
  revokeToken: {
    read: 'tokens',
    select(tokens, { id }) {
      const token = tokens.find((one) => one.id === id)
      return token && { revokedAt: token.revokedAt }
    },
  },
  revokeCertificate: sameRevocation,
  restoreCertificate: sameRevocation,
})
