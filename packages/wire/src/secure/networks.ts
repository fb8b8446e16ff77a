/** The exceptions of `--allow-plaintext`: `tx=10.1.0.0/16,http=127.0.0.1`; `all` is every door. */
import { BlockList, isIPv6 } from 'node:net'
import { badOption } from '../errors.ts'

export class Networks {
  readonly #byDoor = new Map<string, BlockList>()

  /** @throws SETTEE_WIRE_BAD_OPTION. */
  constructor(text: string) {
    for (const entry of text.split(/[\s,]+/).filter(Boolean)) {
      const [, door = '', ip = '', bits] = /^([\w-]+)=([^/]+)(?:\/(\d+))?$/.exec(entry) ?? []
      const list = this.#byDoor.get(door) ?? new BlockList()
      try {
        list.addSubnet(ip, Number(bits ?? (isIPv6(ip) ? 128 : 32)), familyOf(ip))
      } catch {
        throw badOption(`--allow-plaintext takes a list like tx=10.1.0.0/16, not "${entry}"`)
      }
      this.#byDoor.set(door, list)
    }
  }

  /** Whether the door has any. */
  has(door: string): boolean {
    return this.#byDoor.has(door) || this.#byDoor.has('all')
  }

  includes(door: string, ip: string): boolean {
    return this.names(door, ip) || this.names('all', ip)
  }

  /** Under this very word. */
  names(word: string, ip: string): boolean {
    return this.#byDoor.get(word)?.check(ip, familyOf(ip)) === true
  }
}

function familyOf(ip: string): 'ipv4' | 'ipv6' {
  return isIPv6(ip) ? 'ipv6' : 'ipv4'
}
