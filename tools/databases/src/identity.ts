/**
 * Chooses the system user of a database server. PostgreSQL refuses to run as root, because any SQL
 * client could then change the whole machine. So a server that root starts runs as the user
 * `nobody`. That user cannot read root's private files, such as a checkout in root's home, and
 * therefore gets the capability `dac_override`.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

interface Owner {
  readonly uid: number
  readonly gid: number
}

export interface Identity {
  /** The required owner of the server's files; undefined for the user of this process. */
  readonly owner: Owner | undefined
  /** A program and its arguments, to put before a command that must run as this user. */
  readonly prefix: readonly string[]
  /** For `spawn`. */
  readonly options: Partial<Owner>
}

/**
 * The last option keeps the capability for `access(2)` too, which PostgreSQL uses to find its
 * files.
 */
const reachOptions = [
  '--inh-caps=-all,+dac_override',
  '--ambient-caps=-all,+dac_override',
  '--securebits=+no_setuid_fixup',
]

export function findIdentity(): Identity {
  if (process.getuid?.() !== 0) return { owner: undefined, prefix: [], options: {} }
  const entry = /^nobody:[^:]*:(\d+):(\d+):/m.exec(readFileSync('/etc/passwd', 'utf8'))
  const owner = { uid: Number(entry?.[1] ?? 65_534), gid: Number(entry?.[2] ?? 65_534) }
  const ids = [`--reuid=${owner.uid}`, `--regid=${owner.gid}`, '--clear-groups']
  const prefix = ['setpriv', ...ids, ...reachOptions]
  const [program, ...args] = prefix
  // The trial runs setpriv itself, because no other program is certain to be on PATH.
  const isGranted =
    spawnSync(program!, [...args, program!, '--version'], { stdio: 'ignore' }).status === 0
  // Some containers do not let root pass on a capability. The user `nobody` must then be able to
  // read the files.
  return isGranted ? { owner, prefix, options: {} } : { owner, prefix: [], options: owner }
}
