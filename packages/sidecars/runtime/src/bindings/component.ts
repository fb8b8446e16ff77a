/** The metadata that all types of bindings have. */
import type { Logger } from '@settee/kit/internal'
import { checkMetadataNames } from '../config/components.ts'
import type { Component } from '../config/model.ts'

/** A binding without the metadata `direction` has both. */
export function hasDirection({ metadata }: Component, direction: 'input' | 'output'): boolean {
  const directions = metadata.get('direction') || direction
  return directions.split(',').some((one) => one.trim().toLowerCase() === direction)
}

/** @param names separated by white space. @throws SETTEE_RUNTIME_BAD_OPTION. */
export function checkBindingMetadata(log: Logger, component: Component, names: string): void {
  checkMetadataNames(component, `direction route ${names}`.split(/\s+/), log.warn)
}
