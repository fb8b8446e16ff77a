/** `settee saga check`, as a terminal and an editor see it. */
import { parseConfig, several, type ConfigSchema } from '@settee/kit'
import type { Checked } from '@settee/saga/check'
import { cliError } from '../errors.ts'
import { fail, print } from '../terminal.ts'

export const checkOptions = {
  strict: { type: 'boolean', default: false, summary: 'Warnings end with 1 too, as errors do.' },
  json: { type: 'boolean', default: false, summary: 'Prints the findings as JSON.' },
} as const satisfies ConfigSchema

/** Ends the process: with 1 for errors, with 2 when a file could not be checked. */
export async function checkSagas(argv: readonly string[]): Promise<never> {
  const { config, positional } = parseConfig(checkOptions, { argv })
  const files = positional.slice(2)
  if (files.length === 0) throw cliError('SETTEE_CLI_USAGE', 'usage: settee saga check FILE…')
  const checked = await (await import('@settee/saga/check')).checkFiles(files)
  for (const refusal of checked.refusals) fail(refusal)
  print(config.json ? JSON.stringify(checked, undefined, 2) : render(checked))
  const isWrong = checked.sagas.some(({ findings }) =>
    findings.some(({ severity }) => severity === 'error' || config.strict),
  )
  // A module may have opened a pool, which would keep CI waiting.
  for (const stream of [process.stdout, process.stderr])
    await new Promise((resolve) => stream.write('', resolve))
  return process.exit(checked.refusals.length > 0 ? 2 : Number(isWrong))
}

function render({ sagas, refusals }: Checked): string {
  const findings = sagas.flatMap((one) => one.findings)
  const count = (kind: string) =>
    several(findings.filter((one) => one.severity === kind).length, kind)
  const rest = refusals.length > 0 ? `; ${several(refusals.length, 'file')} not checked` : ''
  return [
    ...findings.flatMap(({ position, severity, sentence, rule, betterOrder }) => [
      `${position}: ${severity}: ${sentence} [${rule}]`,
      ...(betterOrder.length > 0 ? [`  a better order: ${betterOrder.join(' → ')}`] : []),
    ]),
    `${several(sagas.length, 'saga')}: ${count('error')}, ${count('warning')}${rest}`,
  ].join('\n')
}
