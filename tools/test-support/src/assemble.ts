/** Assembles the test modules, which are written in WebAssembly's text format (WAT). */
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
