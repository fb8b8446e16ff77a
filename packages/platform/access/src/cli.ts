/** `settee access`. Clients choose the names in the traffic, so each is printed on one line. */
import type { X509Certificate } from 'node:crypto'
import {
  describeOmitted,
  formatInstant,
  paragraphs,
  print,
  printError,
} from '@settee/boot/internal/cli'
import { quoteName, renderFields, renderKeyChanges, renderTable } from '@settee/boot/internal/cli'
import { usageError, type Fields, type ModuleCli } from '@settee/boot/internal/cli'
import { messageOf, printableLine } from '@settee/kit/internal'
import { parseCertificates, readPemFile } from '@settee/kit/internal/pem'
import { accessApi, fingerprintPattern, type InstanceRow, type TrafficRow } from './api.ts'
import type { UnusedRow } from './api.ts'
import { listRules, pathOf, type RuleFile } from './core/rule-file.ts'

const stateLabels: Readonly<Record<InstanceRow['state'], string>> = {
  current: 'current',
  pending: 'pending',
  ahead: 'keeps lost changes',
  refused: 'cannot read rules',
  unsupported: 'checks no rights',
}

export const cli: ModuleCli<typeof accessApi.methods> = {
  summary: 'Access rules, service tokens, revocations and observed traffic.',
  methods: {
    set: false,
    policy: false,
    list: {
      render: (files) =>
        renderTable(files, {
          columns: {
            file: (one) => one.name,
            mode: (one) => one.mode,
            rules: (one) => one.ruleCount,
            version: (one) => one.version,
            changed: (one) => formatInstant(one.changedAt),
          },
          empty:
            'No rule files, so only settings and state are protected. Start with settee access draft.',
        }),
    },
    show: {
      render: ({ name, mode, version, changedAt, values }) =>
        paragraphs(
          renderFields({ file: name, mode, version, changed: formatInstant(changedAt) }),
          renderRules(values as RuleFile),
        ),
    },
    delete: {
      render: ({ changes, warnings }, { name, dryRun }) =>
        [
          `${dryRun ? 'Would delete' : 'Deleted'} the rule file ${quoteName(name)}.`,
          ...renderKeyChanges(changes),
          ...warnings.map((one) => `  warning: ${printableLine(one)}`),
        ].join('\n'),
    },
    check: {
      isFailure: ({ outcome }) => outcome === 'refused',
      render: ({ message }) => printableLine(message),
    },
    unused: { render: (rows) => renderUnused(rows) },
    acceptUnused: {
      render: (rows, { name }) =>
        rows.length === 0
          ? `The rule file ${quoteName(name)} has no such unused name.`
          : paragraphs('Accepted these names:', renderUnused(rows)),
    },
    traffic: {
      render: ({ since, overflowCount, rowCount, rows }, { skip }) =>
        paragraphs(
          renderTraffic(rows),
          describeOmitted(rowCount - rows.length - skip, '--search or --outcome'),
          `Observed since ${formatInstant(since)}.`,
          overflowCount > 0 &&
            `${overflowCount} attempts are missing, because a limit was reached.`,
        ),
    },
    draft: { render: ({ yaml }) => yaml.trimEnd() },
    instances: { render: ({ instances }) => renderInstances(instances) },
    publish: {
      render: ({ version }) =>
        `Processes now replace their rules and revocations with those of version ${version}. Follow them with settee access instances.`,
    },
    tokens: {
      render: (tokens) =>
        renderTable(tokens, {
          columns: {
            id: (one) => one.id,
            service: (one) => one.service,
            processes: (one) => one.instanceCount,
            created: (one) => formatInstant(one.createdAt),
            revoked: (one) => formatInstant(one.revokedAt),
          },
          empty: 'No service tokens. Create one with settee access create-token SERVICE.',
        }),
    },
    createToken: {
      hasSecretResponse: true,
      // Only the secret goes to stdout, so that a script can capture it.
      async run({ client, requests, isJson }, runDefault) {
        if (isJson) return runDefault()
        for (const request of requests) {
          const { id, service, token } = await client.call(accessApi.methods.createToken, request)
          printError(`created the token ${id} for ${quoteName(service)}; it is shown only once`)
          print(token)
        }
      },
    },
    revokeToken: {
      render: ({ id, service }) => `Revoked the token ${id} of ${quoteName(service)}.`,
    },
    certificates: {
      render: (certificates) =>
        renderTable(certificates, {
          columns: {
            fingerprint: (one) => one.fingerprint,
            revoked: (one) => formatInstant(one.revokedAt),
          },
          empty: 'No revoked certificates.',
        }),
    },
    revokeCertificate: {
      completeRequests: (requests) => requests.map(readFingerprint),
      render: (_all, { fingerprint }) => `Revoked the certificate ${fingerprint}.`,
    },
    restoreCertificate: {
      completeRequests: (requests) => requests.map(readFingerprint),
      render: (_all, { fingerprint }) => `The certificate ${fingerprint} is accepted again.`,
    },
  },
  prepareFiles: {
    // A section whose lines are all comments has no rules.
    access: (fields) =>
      Object.fromEntries(
        Object.entries(fields).filter(([key, value]) => value !== null || key === 'mode'),
      ),
  },
}

/** Replaces the path of a PEM file with the fingerprint of its first certificate. */
function readFingerprint(request: Fields): Fields {
  const given = String(request['fingerprint'])
  const toRequest = (text: string) => ({
    ...request,
    fingerprint: text.replaceAll(':', '').toLowerCase(),
  })
  if (fingerprintPattern.test(given)) return toRequest(given)
  let certificate: X509Certificate
  try {
    certificate = parseCertificates(readPemFile(given))[0]!
  } catch (error) {
    const forms = 'neither a SHA-256 fingerprint nor a PEM file with a certificate'
    throw usageError(`${quoteName(given)} is ${forms} (${messageOf(error)})`)
  }
  if (!certificate.ca) return toRequest(certificate.fingerprint256)
  throw usageError(
    `${quoteName(given)} begins with the certificate of a CA, and revoking it would not affect those that it has signed; give the file of a service. If a service itself uses this one, give its fingerprint ${certificate.fingerprint256}`,
  )
}

function renderRules(file: RuleFile): string {
  const rows = listRules(file).map((rule) => ({ path: pathOf(rule), callers: rule.callers }))
  if (file.proxies) rows.push({ path: 'proxies', callers: file.proxies })
  return renderTable(rows, {
    columns: { rule: (one) => one.path, callers: (one) => one.callers.join(', ') || '(nobody)' },
    uncut: ['rule', 'callers'],
    empty: 'The file has no rules.',
  })
}

function renderUnused(rows: readonly UnusedRow[]): string {
  return renderTable(rows, {
    columns: { file: (one) => one.file, place: (one) => one.place, name: (one) => one.name },
    uncut: ['name'],
    footnote: ({ name, mistake }) => mistake && `${quoteName(name)}: ${mistake}`,
    empty: 'Every name in the rules has matched something.',
  })
}

function renderTraffic(rows: readonly TrafficRow[]): string {
  return renderTable(rows, {
    columns: {
      caller: (one) => one.caller,
      action: (one) => one.action,
      resource: ({ resource, member }) => (member === '' ? resource : `${resource} ${member}`),
      refused: (one) => one.refused,
      'would refuse': (one) => one.wouldRefuse,
      allowed: (one) => one.allowed,
      'last seen': (one) => formatInstant(one.lastSeenAt),
    },
    uncut: ['action'],
    cutAtStart: ['caller', 'resource'],
    optional: ['last seen'],
    empty: 'No such traffic.',
  })
}

function renderInstances(instances: readonly InstanceRow[]): string {
  return renderTable(instances, {
    columns: {
      application: (one) => one.application,
      address: (one) => one.ip,
      caller: (one) => one.caller ?? 'anonymous',
      version: (one) => one.version,
      state: (one) => stateLabels[one.state],
    },
    footnote: ({ application, problem }) => problem && `${quoteName(application)}: ${problem}`,
    empty: 'No processes are connected.',
  })
}
