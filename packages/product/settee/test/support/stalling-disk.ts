/**
 * Loaded into a process with `--import`. While the file `$STALL/prefix` exists, writes to the files
 * whose path starts with its text wait. Like real ones they occupy libuv's pool: at the first of
 * them, six threads block on the named pipe `$STALL/pipe`.
 */
import fs from 'node:fs'
import { join } from 'node:path'

const [prefixFile, pipe] = ['prefix', 'pipe'].map((name) => join(process.env['STALL']!, name))
const write = fs.write as (fd: number, ...rest: unknown[]) => void
let hasBlockedThreads = false

function isStalled(fd: number): boolean {
  try {
    return fs.readlinkSync(`/proc/self/fd/${fd}`).startsWith(fs.readFileSync(prefixFile!, 'utf8'))
  } catch {
    return false
  }
}

function writeLater(fd: number, ...rest: unknown[]): void {
  if (!isStalled(fd)) return write(fd, ...rest)
  for (let i = 0; i < 6 && !hasBlockedThreads; i++) fs.open(pipe!, 'r', () => {})
  hasBlockedThreads = true
  setTimeout(writeLater, 50, fd, ...rest)
}

Object.assign(fs, { write: writeLater })
