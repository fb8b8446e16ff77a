import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Field } from '@settee/mesh/internal/config-reader'
import { assertSchemaMatchesReader } from '@settee/test-support/schema-drift'
import { TestSite } from '@settee/test-support/gateway'
import { readGatewayDocument } from './file.ts'
import { gatewaySchema } from './schema.ts'

test('the schema has the keys, ranges and choices of the reader', async () => {
  await using stack = new AsyncDisposableStack()
  const { dir, certificate, authority } = new TestSite(stack, 'shop')
  writeFileSync(join(dir, 'bank.crt'), authority.cert)
  const tcc = { try: 'hold', confirm: 'take', cancel: 'release' }
  const sample = {
    site: 'shop',
    tls: { cert: certificate.cert, key: certificate.key },
    local: {},
    sites: { bank: { ca: 'bank.crt', certificateName: 'bank', dial: 8443 } },
    exports: {
      services: { Stock: { to: 'bank', protocols: 'bolt', tcc } },
      topics: { refunds: { to: 'bank' } },
    },
    imports: {
      bank: {
        services: [{ name: 'bank.Rates', outsideMethods: ['get'] }],
        topics: [{ name: 'rates' }],
      },
    },
  }
  assertSchemaMatchesReader({
    schema: gatewaySchema,
    fieldClass: Field,
    sample,
    read: (document) => readGatewayDocument(new Field(document, {}), dir, () => {}),
  })
})
