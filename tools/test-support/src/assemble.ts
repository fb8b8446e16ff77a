/**
 * Assembles the test modules, which are written in WebAssembly's text format (WAT).
 *
 * A test file must load this module, and those that use it, with `await import()`. With a static
 * import, all files that wait for the top-level await below would join the first one's suite.
 */
import loadWabt from 'wabt'

const wabt = await loadWabt()
const features = { threads: true, multi_memory: true, memory64: true, gc: true }

export function assemble(wat: string): Uint8Array {
  const module = wabt.parseWat('test.wat', wat, features)
  try {
    return module.toBinary({}).buffer
  } finally {
    module.destroy()
  }
}
