/** The metadata that all types of bindings have. */
import type { Logger } from '@settee/kit/internal'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'

/** A binding without the metadata `direction` has both. */
export function hasDirection({ metadata }: Component, direction: 'input' | 'output'): boolean {
  const directions = metadata.get('direction') || direction
  return directions.split(',').some((one) => one.trim().toLowerCase() === direction)
}

/** @param names separated by white space. */
export function warnOfUnknownMetadata(log: Logger, component: Component, names: string): void {
  const known = `direction route ${names}`.toLowerCase().split(/\s+/)
  const unknown = [...component.metadata.keys()].filter((name) => !known.includes(name))
  if (unknown.length > 0)
    log.warn(`the metadata ${unknown.join(', ')} of ${describeComponent(component)} has no effect`)
}
