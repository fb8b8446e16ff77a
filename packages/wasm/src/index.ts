export { wasmErrors, type WasmErrorCode } from './errors.ts'
