/** The parts of a call on Bolt that a proxy reads and writes. */
export { cancelClass, errorHeader, shutdownClass, xidHeader } from './protocol.ts'
export { findTextFormat } from './response-format.ts'
export {
  dialectAt,
  serverExceptionClass,
  writeErrorResponse,
  writeHeader,
  writeRequestAsHeaders,
} from './sofa-objects.ts'
