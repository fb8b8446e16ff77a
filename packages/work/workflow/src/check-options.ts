/** Checks the options of a call that a caller might also write with a bare time limit or id. */
import { checkOptionNames, type OptionNames } from '@settee/kit/internal'
import { badOption } from './errors.ts'

/** A number has no unknown names, so a check of the names alone would ignore it. */
export function checkOptions<Options extends object>(
  functionName: string,
  options: Options,
  knownNames: OptionNames<NoInfer<Options>>,
): void {
  if (typeof options !== 'object' || options === null) {
    const names = Object.keys(knownNames).join(', ')
    throw badOption(`the options of ${functionName} must be an object: { ${names} }`)
  }
  checkOptionNames(functionName, options, knownNames, badOption)
}
