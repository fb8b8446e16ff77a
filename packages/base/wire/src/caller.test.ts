import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { Socket } from 'node:net'
import { test } from 'node:test'
// Node breaks this module if `toLegacyObject` runs before it has been loaded.
import 'node:tls'
import { openAccess, Secret, serviceTokenPrefix, type Access } from '@settee/kit'
import { setOrigin } from './admission.ts'
import { authenticate, callerOfCertificate, describeCertificate } from './caller.ts'
import { createCertificate } from './secure/certificate.ts'

const id = 'spiffe://shop.example/ns/prod/sa/order'

for (const [title, hosts, name] of [
  ['its SPIFFE ID', ['order.example', id, '10.0.0.1'], id],
  ['its common name without a SPIFFE ID', ['order.example', 'https://order.example'], 'order'],
  ['its common name if it has two SPIFFE IDs', [id, `${id}2`], 'order'],
  ['its common name if a URI with a comma contains an ID', [`https://a, URI:${id}`], 'order'],
  ['its common name if a URI with quotes contains an ID', [`x://", URI:${id}, DNS:"`], 'order'],
  ['the SPIFFE ID that follows a URI with a comma', ['https://a/b,c', id], id],
] as const) {
  test(`a certificate is named by ${title}`, () => {
    const certificate = new X509Certificate(createCertificate('order', { hosts }).cert)
    const described = describeCertificate(certificate.toLegacyObject())
    assert.equal(described.name, name)
    assert.match(described.fingerprint, /^[0-9a-f]{64}$/)
  })
}

test('a certificate cannot name a caller at another site', () => {
  assert.equal(callerOfCertificate({ name: 'teller@bank', fingerprint: '' }).name, 'teller%40bank')
})

const ownToken = `${serviceTokenPrefix}known`
const unknownToken = `${serviceTokenPrefix}unknown`
const access: Access = {
  ...openAccess,
  callerOfToken: (token) =>
    token === ownToken ? { name: 'order', verifiedBy: 'token', credential: 'id' } : undefined,
  isNamed: ({ name }) => name === 'mail',
}

for (const [sharedToken, token, certificateName, expected] of [
  ['', '', undefined, [undefined, true]],
  ['', ownToken, 'mail', ['order', false]],
  ['', unknownToken, undefined, undefined],
  ['', unknownToken, 'mail', undefined],
  ['shared', 'shared', 'other', ['other', true]],
  ['shared', ownToken, undefined, ['order', false]],
  ['shared', unknownToken, 'mail', undefined],
  ['shared', '', 'mail', ['mail', false]],
  ['shared', '', 'other', undefined],
] as const) {
  test(`the token "${token}" with the certificate ${certificateName} at a server with "${sharedToken}"`, () => {
    const socket = new Socket()
    const certificate = certificateName && { name: certificateName, fingerprint: 'f' }
    setOrigin(socket, {
      remoteAddress: '',
      remotePort: 0,
      entry: '',
      ...(certificate && { certificate }),
    })
    const result = authenticate({ token: new Secret(sharedToken), access }, socket, token)
    assert.deepEqual(result && [result.caller?.name, result.hasSharedToken], expected)
  })
}
