/** `settee saga check`. Each finding starts with its position, so that editors can link to it. */
import {
  booleanOption,
  print,
  printError,
  usageError,
  type Command,
} from '@settee/boot/internal/cli'
import { exitAfterOutput } from '@settee/durable/internal/cli'
import { parseConfig, several } from '@settee/kit/internal'
import type { Checked } from '../check-files.ts'

const options = {
  strict: booleanOption('Exit with 1 for warnings too, not only for errors.'),
  json: booleanOption('Print the findings as JSON.'),
}

export const checkCommand: Command = {
  words: 'saga check',
  arguments: 'FILE…',
  summary: "Find mistakes in sagas, in Seata's JSON files or in modules that export sagas.",
  details: 'Exits with 1 for errors, and with 2 if a file could not be checked.',
  loadOptions: async () => options,
  main: checkSagas,
}

async function checkSagas(argv: readonly string[]): Promise<never> {
  const { config, positional: files } = parseConfig(options, { argv })
  if (files.length === 0) throw usageError('usage: settee saga check FILE…')
  const result = await (await import('../check-files.ts')).checkFiles(files)
  for (const refusal of result.refusals) printError(refusal)
  print(config.json ? JSON.stringify(result, undefined, 2) : render(result))
  const hasFailed = result.sagas.some(({ findings }) =>
    findings.some(({ severity }) => severity === 'error' || config.strict),
  )
  return exitAfterOutput(result.refusals.length > 0 ? 2 : Number(hasFailed))
}

function render({ sagas, refusals }: Checked): string {
  const findings = sagas.flatMap((one) => one.findings)
  const count = (kind: string) =>
    several(findings.filter((one) => one.severity === kind).length, kind)
  const uncheckedSuffix =
    refusals.length > 0 ? `; ${several(refusals.length, 'file')} not checked` : ''
  return [
    ...findings.flatMap(({ position, severity, message, rule, betterOrder }) => [
      `${position}: ${severity}: ${message} [${rule}]`,
      ...(betterOrder.length > 0 ? [`  a better order: ${betterOrder.join(' → ')}`] : []),
    ]),
    `${several(sagas.length, 'saga')}: ${count('error')}, ${count('warning')}${uncheckedSuffix}`,
  ].join('\n')
}
