/** A file of its own, so that a process loads the converter only if one of its settings needs it. */
export { jsonSchemaOf } from '@settee/boot/internal'
