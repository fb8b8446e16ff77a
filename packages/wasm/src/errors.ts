/** The error codes of WebAssembly functions and filters. */
import { defineErrors, type ErrorFactory } from '@settee/kit'

export const wasmErrors = {
  SETTEE_WASM_BAD_MODULE: {
    retryable: false,
    status: 400,
    summary: 'The file is not WebAssembly, or its imports, exports or memory are not supported.',
  },
  SETTEE_WASM_TRAPPED: {
    retryable: false,
    status: 500,
    summary: 'The module has trapped or exited. Its instance is replaced.',
  },
  SETTEE_WASM_OUT_OF_MEMORY: {
    retryable: false,
    status: 500,
    summary: 'The module has reached its memory limit. Its instance is replaced.',
  },
  SETTEE_WASM_TIMEOUT: {
    retryable: false,
    status: 504,
    summary: 'The module has exceeded its time limit, and was stopped.',
  },
} as const

export type WasmErrorCode = keyof typeof wasmErrors

export const wasmError: ErrorFactory<WasmErrorCode> = defineErrors(wasmErrors)
