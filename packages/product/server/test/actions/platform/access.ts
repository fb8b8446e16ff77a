/** The actions on access rules and credentials. Their effect is read in the policy for processes. */
import { hash } from 'node:crypto'
import { accessLimits as limits } from '@settee/access/internal'
import { Site, type Row } from '../row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const sending = (topic: string, ...callers: string[]) => ({
  topics: { [topic]: { send: callers } },
})

async function addFile(site: Site, name: string) {
  const set = (caller: string) => site.call('access.set', { name, values: sending(name, caller) })
  await set('order')
  const attempt = { caller: 'order', action: 'send', resource: name }
  const readState = async () => (await site.call('access.check', attempt)).rule?.callers
  return { set, readState }
}

async function isRevoked(site: Site, credential: string): Promise<boolean> {
  return (await site.call('access.policy')).credentials?.revoked.includes(credential) ?? false
}

function ofCertificate(method: string, opposite: string): Row {
  const isRevoking = method === 'revokeCertificate'
  return {
    start,
    async prepare(site, name, stack) {
      const fingerprint = hash('sha256', name)
      const call = (one: string) => site.call(`access.${one}`, { fingerprint })
      if (!isRevoking) await call(opposite)
      return {
        request: { fingerprint: fingerprint.toUpperCase().replaceAll(/..(?!$)/g, '$&:') },
        readState: () => isRevoked(site, fingerprint),
        after: isRevoking,
        log: { message: isRevoking ? /^revoked the certificate/ : /^restored the certificate/ },
        interfere: () => call(method),
        fail: () =>
          isRevoking
            ? lowerLimit(stack, 'maxRevokedCertificates')
            : { fingerprint: hash('sha256', '') },
        changeAgain: () => call(opposite),
      }
    },
  }
}

/** Thousands of credentials would take too long to create. */
function lowerLimit(stack: AsyncDisposableStack, name: keyof typeof limits): void {
  const original = limits[name]
  Object.assign(limits, { [name]: 0 })
  stack.defer(() => void Object.assign(limits, { [name]: original }))
}

export const accessRows: Record<string, Row> = {
  'access.set': {
    start,
    async prepare(site, name) {
      const { set, readState } = await addFile(site, name)
      return {
        request: { name, values: sending(name, 'stock') },
        readState,
        after: ['stock'],
        log: { message: /^set the access rules/, before: /\[order\]/, after: /\[stock\]/ },
        interfere: () => set('mailer'),
        fail: () => ({ values: { topic: {} } }),
        changeAgain: () => set('mailer'),
      }
    },
  },
  'access.delete': {
    start,
    async prepare(site, name) {
      const { set, readState } = await addFile(site, name)
      return {
        request: { name },
        readState,
        after: undefined,
        log: { message: /^deleted the access rules/, before: /\[order\]/ },
        interfere: () => set('mailer'),
        fail: () => ({ name: 'unknown' }),
        changeAgain: () => set('mailer'),
      }
    },
  },
  'access.acceptUnused': {
    start,
    async prepare(site, name) {
      await addFile(site, name)
      return {
        request: { name },
        readState: async () =>
          (await site.call('access.unused')).filter(({ file }) => file === name),
        after: [],
        log: { message: /^accepted 1 unused name / },
        interfere: () => site.call('access.set', { name, values: sending(`${name}-2`, 'order') }),
        fail: () => ({ only: 'unknown' }),
      }
    },
  },
  'access.publish': {
    start,
    async prepare(site, name) {
      const { set } = await addFile(site, name)
      const readStamp = async () => (await site.call('access.policy')).credentials?.stamp
      const stamp = await readStamp()
      return {
        request: {},
        readState: async () => (await readStamp()) !== stamp,
        after: true,
        log: { message: /^published the access rules/ },
        interfere: () => set('mailer'),
        // Only an outdated version or a failing journal refuses it.
        fail: () => ({ ifMatch: 0 }),
      }
    },
  },
  'access.createToken': {
    start,
    prepare(site, service, stack) {
      const findKeys = async () =>
        ((await site.call('access.policy')).credentials?.keys ?? []).filter(
          (one) => one.service === service,
        )
      return {
        request: { service },
        readState: async () => (await findKeys()).length,
        after: 1,
        log: { message: /^created the token/ },
        interfere: 'A service may have several tokens.',
        fail: () => lowerLimit(stack, 'maxTokens'),
        changeAgain: async () => site.call('access.revokeToken', { id: (await findKeys())[0].id }),
      }
    },
  },
  'access.revokeToken': {
    start,
    async prepare(site, service) {
      const { id } = await site.call('access.createToken', { service })
      return {
        request: { id },
        readState: () => isRevoked(site, id),
        after: true,
        log: { message: /^revoked the token/ },
        interfere: () => site.call('access.revokeToken', { id }),
        fail: () => ({ id: '0'.repeat(16) }),
      }
    },
  },
  'access.revokeCertificate': ofCertificate('revokeCertificate', 'restoreCertificate'),
  'access.restoreCertificate': ofCertificate('restoreCertificate', 'revokeCertificate'),
}
