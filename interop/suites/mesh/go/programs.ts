/** Builds the Go programs of the module in this folder. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

const output = join(import.meta.dirname, '../../../target/mesh/go/')

/** Returns the path of the program. @param source a package, as `go build` takes it. */
export function buildGoProgram(source: string): string {
  execFileSync('go', ['build', '-buildvcs=false', '-o', output, source], {
    cwd: import.meta.dirname,
  })
  return join(output, source.split('/').at(-1)!)
}
