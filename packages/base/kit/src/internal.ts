/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { advise, Field, type FieldOrigin } from './files/field.ts'
export { readBytesFile } from './files/text.ts'
export { durationMsOf, durationUnits, formatScaled, isDuration } from './settings/units.ts'
export { readVariable, type Variables } from './settings/variables.ts'
export { describeError } from './telemetry/error-text.ts'
export { onNewToken } from './settings/token-list.ts'
export { documentOwnerOf, type AccessResources } from './request/access.ts'
