import { addressOf, type Hosts } from '../../../support/hosts.ts'

/** Rules before this priority also catch packets that a host sends to itself. */
const LOCAL_PRIORITY = 10_000
const VOID_TABLE = '8'
const WALL_TABLE = '9'

interface Cable {
  readonly address: string
  readonly flags: readonly string[]
}

/** Ends a rule. */
export type Undo = () => void

/**
 * Drops and rejects packets with routing rules, so that the tests need no tool but `ip`. Dropped packets go into a cable that
 * leads nowhere. Rejected packets go to the wall: a host that takes the address of the target, and has no open port.
 */
export class Firewall {
  readonly #hosts: Hosts
  readonly #guarded: readonly number[]
  readonly #wall: number
  /** How many rules need each address on the wall. */
  readonly #walled = new Map<string, number>()
  #rules = 0

  constructor(hosts: Hosts, guarded: readonly number[], wall: number) {
    this.#hosts = hosts
    this.#guarded = guarded
    this.#wall = wall
    // The wall must not announce the addresses that it takes.
    hosts.ip(wall, 'link set cable arp off')
    for (const host of guarded) {
      hosts.ip(host, `rule add priority ${LOCAL_PRIORITY} lookup local`)
      hosts.ip(host, 'rule delete priority 0')
      hosts.ip(host, 'link add void type veth peer name void-end')
      hosts.ip(host, 'link set void arp off up')
      hosts.ip(host, 'link set void-end up')
      hosts.ip(host, `route add default dev void table ${VOID_TABLE}`)
      this.#introduce(wall, host)
    }
  }

  /** Loses everything that a host sends to other hosts. It still receives. */
  dropOutgoing(host: number): Undo {
    return this.#rule(host, LOCAL_PRIORITY, `lookup ${VOID_TABLE}`)
  }

  /** Loses what the processes of a host send to these ports, such as `2181` or `7000-7999`. */
  dropToPorts(host: number, ports: string): Undo {
    return this.#rule(host, 0, `ipproto tcp dport ${ports} lookup ${VOID_TABLE}`)
  }

  /** Loses what a host answers from these ports. */
  dropFromPorts(host: number, ports: string): Undo {
    return this.#rule(host, 0, `ipproto tcp sport ${ports} lookup ${VOID_TABLE}`)
  }

  /** Resets the connections of all other connected hosts to these ports of an address, and refuses new ones. */
  reject(host: number, address: string, ports: string): Undo {
    this.#countOnWall(address, 1)
    const others = this.#guarded.filter(other => other !== host && this.#cableOf(other).flags.includes('UP'))
    const undos = others.map(other => {
      // A pulled cable removes these two entries, so each rule sets them again.
      this.#introduce(other, this.#wall)
      this.#hosts.ip(
        other,
        `route replace default via ${addressOf(this.#wall)} dev cable onlink table ${WALL_TABLE}`,
      )
      return this.#rule(other, 0, `to ${address} ipproto tcp dport ${ports} lookup ${WALL_TABLE}`)
    })
    return () => {
      for (const undo of undos) undo()
      this.#countOnWall(address, -1)
    }
  }

  #countOnWall(address: string, change: number): void {
    const count = (this.#walled.get(address) ?? 0) + change
    this.#walled.set(address, count)
    this.#hosts.ip(this.#wall, `address ${count > 0 ? 'replace' : 'delete'} ${address}/32 dev lo`)
  }

  /** Tells a host the hardware address of another one. */
  #introduce(host: number, other: number): void {
    const { address } = this.#cableOf(other)
    this.#hosts.ip(host, `neighbour replace ${addressOf(other)} lladdr ${address} dev cable nud permanent`)
  }

  #cableOf(host: number): Cable {
    return (JSON.parse(this.#hosts.ip(host, '-json link show cable')) as [Cable])[0]
  }

  /** `iif lo` selects the packets that this host sends. */
  #rule(host: number, afterPriority: number, rule: string): Undo {
    const priority = afterPriority + 1 + (this.#rules++ % (LOCAL_PRIORITY - 1))
    this.#hosts.ip(host, `rule add priority ${priority} iif lo ${rule}`)
    return () => void this.#hosts.ip(host, `rule delete priority ${priority}`)
  }
}
