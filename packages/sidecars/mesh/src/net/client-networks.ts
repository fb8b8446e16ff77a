/** Compiles a route's condition on the IP address of the client. */
import { BlockList } from 'node:net'
import type { ClientRule } from '../config/model.ts'

const familyOf = (address: string): 'ipv4' | 'ipv6' => (address.includes(':') ? 'ipv6' : 'ipv4')

export function compileClients(rules: readonly ClientRule[]): (address: string) => boolean {
  const lists = rules.map(({ address, bits, matches }) => {
    const list = new BlockList()
    list.addSubnet(address, bits, familyOf(address))
    return { list, matches, family: familyOf(address) }
  })
  return (written) => {
    const address = written.replace(/^::ffff:(?=\d+\.)|%.*/g, '')
    const family = familyOf(address)
    const first = lists.find((one) => one.family === family && one.list.check(address, family))
    return first?.matches ?? false
  }
}
