/** Refusals of statements that cannot return their rows, but that capture triggers can record. */
import { refuse } from '@settee/drivers/internal'
import { captureRemedy } from './names.ts'

const factories = new WeakMap<object, () => Error>()

export function refuseUnlessCaptured(subject: string, reason: string, remedy: string): Error {
  const create = (): Error => refuse(subject, reason, `${remedy}, or ${captureRemedy}`)
  const error = create()
  factories.set(error, create)
  return error
}

/** For an error of {@link refuseUnlessCaptured}, a function that creates it again. */
export function captureRefusalOf(error: unknown): (() => Error) | undefined {
  return factories.get(error as object)
}
