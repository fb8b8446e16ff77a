/** The handlers of the admin API. */
import type { AdminHandlers, ApiCall, AppContext } from '@settee/boot/internal'
import { differenceOf, type KeyChange } from '@settee/boot/internal/api'
import { several } from '@settee/kit/internal'
import { normalizeFingerprint, type accessApi, type FileRow, type TokenRow } from '../api.ts'
import { draftRules } from '../core/draft.ts'
import { oldProofsCredential } from '../core/policy.ts'
import { findProblems, listRules, pathOf, type RuleFile } from '../core/rule-file.ts'
import { isOutdated } from '../core/spellings.ts'
import { settleNames, type Change, type StoredFile, type StoredToken } from '../core/state.ts'
import { accessError } from '../errors.ts'
import { describeToken, generateToken, hashToken } from '../tokens.ts'
import { checkAttempt } from './check.ts'
import { toUnusedRows } from './incidents.ts'
import { warnOfChange, warnOfUnsupported, type WarningSources } from './warnings.ts'

interface Components extends WarningSources {
  readonly ctx: AppContext
  readonly commit: (change: Change) => Promise<void>
  readonly revokeOldProofs: () => Promise<void>
}
type Handlers = AdminHandlers<typeof accessApi.methods>

export function createHandlers(components: Components): Handlers {
  const { ctx, state, access, reports, audit, commit } = components
  const instances = () => ({
    version: state.policy.rules.version,
    instances: reports.listInstances(),
  })
  const findFile = (name: string): StoredFile =>
    state.files.get(name) ?? refuseUnknown(`there is no rule file "${name}"`)
  return {
    ...createCredentialHandlers(components),
    timeline: () => [],
    list: () => [...state.files.keys()].toSorted().map((name) => toFileRow(findFile(name))),
    show: ({ name }) => ({ ...toFileRow(findFile(name)), values: findFile(name).rules }),
    set({ values, ...request }, call) {
      const problems = findProblems(values)
      if (problems.length > 0) throw accessError('SETTEE_ACCESS_BAD_RULES', problems.join('; '))
      return changeFile(components, request, values as RuleFile, call)
    },
    delete: (request, call) =>
      findFile(request.name) && changeFile(components, request, null, call),
    check: (attempt) => checkAttempt(ctx, access.permissions.rules, attempt),
    unused: () => toUnusedRows(audit.review().unused),
    async acceptUnused({ name, only }, { describe }) {
      findFile(name)
      const { unused, unrecorded } = audit.review()
      const names = unused.filter(
        ({ file, written }) => file === name && (only ?? written) === written,
      )
      if (only !== undefined && names.length === 0)
        refuseUnknown(`the rule file "${name}" has no unused name "${only}"`)
      await commit(settleNames([...names, ...unrecorded].map(({ id }) => id)))
      const rows = toUnusedRows(names)
      const list = rows.slice(0, 20).map((row) => JSON.stringify(row.name))
      describe({
        message: `accepted ${several(rows.length, 'unused name')} in the access rules "${name}": ${list.join(', ')}`,
      })
      return rows
    },
    traffic({ search, outcome, limit, skip }) {
      const { since, overflowCount, rows: allRows } = reports.collectTraffic()
      const matching = allRows
        .filter(({ caller, resource }) => caller.includes(search) || resource.includes(search))
        .filter((row) => outcome === undefined || row[outcome] > 0)
        .toSorted(
          (a, b) => b.refused - a.refused || b.wouldRefuse - a.wouldRefuse || b.allowed - a.allowed,
        )
      const rows = matching
        .slice(skip, skip + limit)
        .map(({ lastRefusedAt: _last, refusedSince: _since, ...row }) => row)
      return { since, overflowCount, rowCount: matching.length, rows }
    },
    draft() {
      const draft = draftRules(reports.collectTraffic(), access.permissions.rules, ctx.clock.now())
      const warnings = warnOfUnsupported(reports, 'report their callers')
      if (ctx.cluster)
        warnings.push('HTTP requests that a follower node served itself are missing.')
      const comments = warnings.map((one) => `# ${one}\n`).join('')
      return { yaml: comments + draft.yaml, warnings: [...warnings, ...draft.warnings] }
    },
    instances,
    async publish(_request, { describe }) {
      await commit({ kind: 'publish' })
      describe({ message: 'published the access rules and revocations again' })
      return instances()
    },
    policy: (stamps) => ({ ...reports.updateFor(stamps) }),
  }
}

function createCredentialHandlers({ ctx, state, reports, commit, revokeOldProofs }: Components) {
  const listTokens = async (tokens: Iterable<StoredToken>): Promise<readonly TokenRow[]> => {
    const others = await countOtherUsers(ctx)
    const users = Map.groupBy(reports.listInstances(), ({ credential }) => credential)
    return [...tokens].map(({ id, service, createdAt, revokedAt }) => {
      const otherCount = revokedAt === null ? (others?.get(id) ?? 0) : 0
      const instanceCount = (users.get(id)?.length ?? 0) + otherCount
      return { id, service, createdAt, revokedAt, instanceCount }
    })
  }
  const certificates = () =>
    [...state.certificates]
      .filter(([fingerprint]) => fingerprint !== oldProofsCredential)
      .map(([fingerprint, revokedAt]) => ({ fingerprint, revokedAt }))
  return {
    tokens: async () =>
      (await listTokens(state.tokens.values())).toSorted(
        (a, b) => a.service.localeCompare(b.service, 'en') || a.createdAt - b.createdAt,
      ),
    async createToken({ service }, { describe }) {
      const token = generateToken()
      const { id, publicKey } = describeToken(token)
      const tokenHash = hashToken(token)
      // Without a valid token, no process sends a proof yet.
      if (state.policy.credentials.keys.length === 0) await revokeOldProofs()
      await commit({ kind: 'addToken', token: { id, service, publicKey, tokenHash } })
      const undo = { method: 'revokeToken', request: { id } }
      describe({ message: `created the token ${id} for the service "${service}"`, undo })
      return { id, service, token }
    },
    async revokeToken({ id }, { describe }) {
      const { service, revokedAt } =
        state.tokens.get(id) ?? refuseUnknown(`there is no token ${id}`)
      await commit({ kind: 'revokeToken', id })
      const subject = `the token ${id} of the service "${service}"`
      describe({ message: revokedAt === null ? `revoked ${subject}` : `left ${subject} revoked` })
      return (await listTokens([state.tokens.get(id)!]))[0]!
    },
    certificates,
    async revokeCertificate(request, { describe }) {
      const fingerprint = normalizeFingerprint(request.fingerprint)
      if (ctx.admission.isOwnCertificate(fingerprint)) {
        throw accessError(
          'SETTEE_ACCESS_REFUSED',
          `the control plane itself uses the certificate ${fingerprint}, so no process could reach it any more; replace the files of --tls.cert first`,
        )
      }
      const undo = { method: 'restoreCertificate', request: { fingerprint } }
      const isNew = !state.certificates.has(fingerprint)
      await commit({ kind: 'revokeCertificate', fingerprint })
      const subject = `the certificate ${fingerprint}`
      describe(
        isNew ? { message: `revoked ${subject}`, undo } : { message: `left ${subject} revoked` },
      )
      return certificates()
    },
    async restoreCertificate(request, { describe }) {
      const fingerprint = normalizeFingerprint(request.fingerprint)
      if (!state.certificates.has(fingerprint))
        refuseUnknown(`the certificate ${fingerprint} is not revoked`)
      await commit({ kind: 'restoreCertificate', fingerprint })
      const undo = { method: 'revokeCertificate', request: { fingerprint } }
      describe({ message: `restored the certificate ${fingerprint}`, undo })
      return certificates()
    },
  } satisfies Partial<Handlers>
}

/** What a module instance has whose clients use tokens without a connection for settings. */
interface TokenUserSource {
  countTokenUsers(): Promise<ReadonlyMap<string, number>>
}

async function countOtherUsers({
  modules,
}: AppContext): Promise<ReadonlyMap<string, number> | undefined> {
  const source = modules.find(({ instance }) => 'countTokenUsers' in instance)?.instance
  return (source as TokenUserSource | undefined)?.countTokenUsers()
}

/** @param rules null deletes the file. */
async function changeFile(
  components: Components,
  request: { name: string; dryRun: boolean; ifVersion?: number | undefined },
  rules: RuleFile | null,
  { describe }: ApiCall,
) {
  const [{ state, commit }, { name }] = [components, request]
  const stored = state.files.get(name)
  const { version = 0, rules: before = null } = stored ?? {}
  const kind = 'setFileOfFormat2'
  const change = { kind, name, rules, ifVersion: request.ifVersion ?? version } as const
  const refusal = state.findRefusal(change)
  if (refusal !== undefined) throw accessError('SETTEE_ACCESS_REFUSED', refusal)
  const changes = [...compareFiles(before, rules)]
  if (rules !== null && stored !== undefined && isOutdated(stored))
    changes.push({ key: 'format', before: 'of release 0.2.0', after: 'current' })
  const file = { name, rules: rules ?? {}, format: 2 } as const
  const warnings = changes.length === 0 ? [] : warnOfChange(components, file)
  if (changes.length === 0) describe({ message: `left the access rules "${name}" unchanged` })
  if (request.dryRun || changes.length === 0) return { version, changes, warnings }
  await commit(change)
  const ifVersion = state.files.get(name)?.version ?? 0
  describe({
    message: `${rules === null ? 'deleted' : 'set'} the access rules "${name}"`,
    ...differenceOf(changes),
    undo:
      before === null
        ? { method: 'delete', request: { name, ifVersion } }
        : { method: 'set', request: { name, values: before, ifVersion } },
  })
  return { version: ifVersion, changes, warnings }
}

function compareFiles(before: RuleFile | null, after: RuleFile | null): readonly KeyChange[] {
  const write = (callers: readonly string[]): string => `[${callers.toSorted().join(', ')}]`
  const [oldTexts, newTexts] = [before, after].map((file) => {
    const texts = new Map<string, string>(file && [['mode', file.mode ?? 'enforce']])
    if (file?.proxies) texts.set('proxies', write(file.proxies))
    for (const rule of listRules(file ?? {})) texts.set(pathOf(rule), write(rule.callers))
    return texts
  }) as [Map<string, string>, Map<string, string>]
  return [...new Set([...oldTexts.keys(), ...newTexts.keys()])]
    .map((key) => ({ key, before: oldTexts.get(key) ?? null, after: newTexts.get(key) ?? null }))
    .filter((one) => one.before !== one.after)
}

function toFileRow({ name, rules, version, changedAt }: StoredFile): FileRow {
  const mode = rules.mode ?? 'enforce'
  return { name, mode, version, changedAt, ruleCount: listRules(rules).length }
}

function refuseUnknown(message: string): never {
  throw accessError('SETTEE_ACCESS_NOT_FOUND', message)
}
