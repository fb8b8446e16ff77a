/** The formats that users write. Those of the sidecars are tested in their packages. */
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { accessApi } from '@settee/access/internal/api'
import { loadProto } from '@settee/contract/proto'
import { findRules } from '@settee/dbproxy/internal/proxy'
import { parseConfig, readTextFile } from '@settee/kit'
import { readPemFile } from '@settee/kit/internal/pem'
import { mqApi } from '@settee/mq/internal/api'
import { stateMachine } from '@settee/saga/internal/seata'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { checkSavings, yamlAnchors, type FormatSample } from '@settee/test-support/savings'
import { createCertificate } from '@settee/wire/internal/secure'
import { loadModuleClis } from './cli/discovery.ts'
import { readFolder } from './commands/apply-files.ts'
import { readServices } from './dev/manifest.ts'

const folder = createTemporaryFolder(untilExit)
const { cert } = createCertificate('shop')
const readApplied = async (path: string) => {
  const clis = (await loadModuleClis()).map(({ cli }) => cli)
  const methods = [accessApi.methods.set, mqApi.methods.declare]
  return (await readFolder(dirname(dirname(path)), methods, clis))[0]!.values
}

const formats: Record<string, FormatSample> = {
  'config.yaml': {
    text: `${yamlAnchors}zone: *shared\nwait: 1m30s\ntx:\n  # port: 1\n`,
    read(path) {
      const zone = { type: 'string', default: '', summary: '' } as const
      const wait = { type: 'durationMs', default: 0, summary: '' } as const
      const file = { path, text: readTextFile(path) }
      return parseConfig({ zone, wait, 'tx.wait': wait }, { file }).config
    },
    meant: '{"zone":"支付","wait":90000,"tx.wait":0}',
  },
  'a/access/rules.yaml': {
    text: `${yamlAnchors}topics:\n  paid: { send: [*shared] }\ncontracts:\n  # a: {}\n`,
    read: readApplied,
    meant: '{"topics":{"paid":{"send":["支付"]}}}',
  },
  'b/topics/paid.yaml': {
    text: `${yamlAnchors}groups:\n  # a: {}\n`,
    read: readApplied,
    meant: '{"groups":{}}',
  },
  'sharding.yaml': {
    text: `${yamlAnchors}name: shop\nshards: [a]\ntables:\n  # orders: {}\n`,
    read: (path) => findRules(undefined as never, path),
    meant: '"tables":{}',
  },
  'machine.yaml': {
    text: `${yamlAnchors}Name: pay\nComment: *shared\nStartState: End\nStates:\n  End: { Type: Succeed }\n`,
    read: (path) => stateMachine(pathToFileURL(path), { services: () => ({}) }),
    meant: '"name":"pay"',
  },
  'package.json': {
    text: '{\n"settee": { "services": { "支付": "a.ts" } }\n}\n',
    read: readServices,
    meant: '"name":"支付"',
  },
  'stock.proto': {
    text: 'syntax = "proto3";\n// 支付\nmessage A {}\nservice S { rpc Get(A) returns (A); }\npackage shop;\n',
    read: (path) => loadProto(path).map(({ serviceName }) => serviceName),
    meant: 'shop.S',
    acceptsGbk: true,
  },
  'ca.pem': {
    text: `# 支付\n${cert}`,
    read: readPemFile,
    meant: JSON.stringify(cert),
    acceptsGbk: true,
  },
}

for (const [name, sample] of Object.entries(formats))
  test(`${name} is read however it was saved`, () => checkSavings(join(folder, name), sample))
