/** A control plane ignores the fields of a GET that it does not know, which would widen a filter. */
import { cliError, type Fields } from '@settee/boot/internal/cli'
import { toKebabCase } from './requests.ts'

/** The fields of requests that 0.4.0 has added, by module. */
const laterFields: Readonly<Record<string, readonly string[]>> = {
  saga: ['attributes', 'errorCode'],
  workflow: ['attributes', 'errorCode', 'runNumber'],
}

/** Asks for the leader's release only if the request has such a field. */
export async function checkLaterFields(
  moduleName: string,
  request: Fields,
  readOverview: () => Promise<unknown>,
): Promise<void> {
  const field = laterFields[moduleName]?.find((one) => request[one] !== undefined)
  if (field === undefined) return
  const { version } = (await readOverview()) as { version: string }
  if (!/^0\.[1-3]\./.test(version)) return
  const message = `--${toKebabCase(field)} needs a control plane of 0.4.0 or later, but this one has ${version}`
  throw cliError('SETTEE_CLI_REFUSED', message)
}
