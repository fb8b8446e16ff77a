/** The rules for the names of definitions, steps and events. */
import { badOption } from '../errors.ts'

export function checkName(subject: string, name: string): void {
  const problem = findDefinitionProblem(subject, name)
  if (problem !== undefined) throw badOption(problem)
}

/** Returns what is wrong with a name or a version. */
export function findDefinitionProblem(
  subject: string,
  name: string,
  version = '1',
): string | undefined {
  if (typeof name !== 'string' || !/^\p{L}[\p{L}\p{N}_.-]{0,99}$/u.test(name))
    return `the name of ${subject} must be a letter and up to 99 letters, digits or _ . -, not ${JSON.stringify(name)}`
  if (/^[\w.-]{1,32}$/.test(version)) return undefined
  return `version must be 1 to 32 letters, digits or _ . -, not "${version}"`
}
