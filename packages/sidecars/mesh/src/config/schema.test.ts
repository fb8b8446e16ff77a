import { test } from 'node:test'
import { parseDataFile } from '@settee/kit'
import { assertSchemaMatchesReader } from '@settee/test-support/schema-drift'
import { checkMeshDocument } from './document.ts'
import { Field } from './field.ts'
import { sidecarSchema } from './schema.ts'

const yaml = `
listeners:
  web:
    address: 9000
    protocols: http
    intercept: redirect
    tls: { cert: a.crt, key: a.key }
    filters: [{ module: a.js }, { module: a.wasm }]
    routes:
      - { path: { prefix: /a }, respond: { status: 200 }, responseHeaders: { remove: server } }
      - { path: /b, redirect: { scheme: https, host: shop.example } }
    to: { a: 1 }
    mirror: { to: b }
upstreams:
  a: { endpoints: 9001, tls: {}, healthCheck: {} }
  b: { from: registry }
application: { address: 9002, inbound: web, services: [{ name: shop, protocol: http }] }
rules: {}
accessLog: { to: stdout }
`

test('the schema has the keys, ranges and choices of the reader', () => {
  assertSchemaMatchesReader({
    schema: sidecarSchema,
    fieldClass: Field,
    sample: parseDataFile(yaml, 'a.yaml').fields,
    read: checkMeshDocument,
    references: ['application.inbound'],
  })
})
