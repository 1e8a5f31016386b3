import { MachineRunner, type Clock } from '@conclave/core'
import {
  childPath,
  closeSession,
  createModeToFlags,
  ErrorCode,
  getChildren,
  getData,
  multi,
  Permission,
  setData,
  SHORT_LEASE_SETTINGS_PATH,
  shortLeasePermitsIn,
  SHORT_LEASES_PATH,
  type JuteReader,
  type MultiOp,
  type Operation,
} from '@conclave/protocol'
import {
  ShortLeaseMachine,
  type ShortLeaseEffect,
  type ShortLeaseEvent,
  type ShortLeaseRequest,
} from './short-lease-machine.ts'

/** What all connections of a session share about its short lease. */
export interface ShortLease {
  /** The name of the heartbeat. Its end is random, so that no other client can create it first. */
  readonly name: string
  /** See `ShortLeaseMachineOptions`. */
  readonly choice: number
  /** Hubs may close the session `SHORT_LEASE_MS` after this time. `undefined`: no heartbeat can exist. */
  startMs: number | undefined
  /** See `ShortLeaseMachineOptions`. */
  isClosing: boolean
}

export interface ShortLeaseSettings {
  readonly lease: ShortLease
  /** The xid of the keeper's requests. No other request has it. */
  readonly xid: number
}

/** What a keeper needs of its connection. */
export interface RequestChannel {
  sendSpecial<Request>(xid: number, operation: Operation<Request, unknown>, request: Request): void
}

const PERMIT = /^permit-(\d+)$/

/** Nobody can change this list, so nobody can lock the owner out. A write by another client only delays the close. */
const HEARTBEAT_ACL = [{ perms: Permission.read | Permission.write, scheme: 'world', id: 'anyone' }]

/** These errors prove that a create was not applied. Others, such as a timeout inside the ensemble, prove nothing. */
const REFUSALS: readonly number[] = [
  ErrorCode.nodeExists,
  ErrorCode.noNode,
  ErrorCode.noAuth,
  ErrorCode.quotaExceeded,
]

/** Sends the requests that a short lease machine asks for, and reads their replies. */
export class ShortLeaseKeeper {
  readonly xid: number
  readonly #channel: RequestChannel
  readonly #lease: ShortLease
  readonly #runner: MachineRunner<ShortLeaseEvent, ShortLeaseEffect>
  #inFlight: ShortLeaseRequest['type'] | undefined

  constructor(
    channel: RequestChannel,
    clock: Clock,
    { lease, xid }: ShortLeaseSettings,
    onChange: () => void,
  ) {
    this.xid = xid
    this.#channel = channel
    this.#lease = lease
    const machine = new ShortLeaseMachine(lease)
    this.#runner = new MachineRunner(machine, clock, {
      run: effect => {
        if (effect.type !== 'store') return this.#send(effect)
        lease.startMs = effect.startMs
        onChange()
      },
      wakeEvent: () => ({ type: 'wake' }),
    })
  }

  get hasLease(): boolean {
    return this.#lease.startMs !== undefined
  }

  want(isWanted: boolean, isPaused: boolean): void {
    this.#runner.step({ type: 'wanted', isWanted, isPaused })
  }

  /** The reply with the keeper's `xid`. Throws `ProtocolError` if it cannot be read. */
  onReply(errorCode: number, reader: JuteReader): void {
    const request = this.#inFlight
    this.#inFlight = undefined
    const event = request && eventOf(request, errorCode, reader)
    if (event !== undefined) this.#runner.step(event)
  }

  close(): void {
    this.#runner.close()
  }

  #send(request: ShortLeaseRequest): void {
    const [channel, xid] = [this.#channel, this.xid]
    const path = childPath(SHORT_LEASES_PATH, this.#lease.name)
    this.#inFlight = request.type
    switch (request.type) {
      case 'readSettings':
        return channel.sendSpecial(xid, getData, { path: SHORT_LEASE_SETTINGS_PATH, watch: false })
      case 'list':
        return channel.sendSpecial(xid, getChildren, { path: SHORT_LEASES_PATH, watch: false })
      case 'create': {
        const permitPath = childPath(SHORT_LEASES_PATH, `permit-${request.permit}`)
        return channel.sendSpecial(xid, multi, { ops: [createOp(permitPath), createOp(path)] })
      }
      case 'renew':
        return channel.sendSpecial(xid, setData, { path, data: null, version: -1 })
      case 'closeSession':
        this.#lease.isClosing = true
        // The server then ends the connection, and the next handshake reports the end of the session.
        return channel.sendSpecial(xid, closeSession, undefined)
    }
  }
}

function createOp(path: string): MultiOp {
  return { op: 'create', path, data: null, acl: HEARTBEAT_ACL, flags: createModeToFlags('ephemeral') }
}

function eventOf(
  request: ShortLeaseRequest['type'],
  errorCode: number,
  reader: JuteReader,
): ShortLeaseEvent | undefined {
  const isOk = errorCode === ErrorCode.ok
  switch (request) {
    case 'readSettings': {
      const permits = isOk ? shortLeasePermitsIn(getData.response.read(reader).data) : undefined
      return { type: 'offered', permits: permits ?? 0 }
    }
    case 'list': {
      if (!isOk) return { type: 'offered', permits: 0 }
      const numbers = getChildren.response.read(reader).children.flatMap(name => PERMIT.exec(name)?.[1] ?? [])
      return { type: 'listed', taken: numbers.map(Number) }
    }
    case 'create': {
      const code = isOk ? firstErrorOf(reader) : errorCode
      if (code === undefined) return { type: 'succeeded' }
      return REFUSALS.includes(code)
        ? { type: 'refused', isTaken: code === ErrorCode.nodeExists }
        : { type: 'failed' }
    }
    case 'renew':
      return { type: isOk ? 'succeeded' : errorCode === ErrorCode.noNode ? 'missing' : 'failed' }
    case 'closeSession':
      return undefined
  }
}

/** In a failed transaction, the parts before the failed part have the code 0. */
function firstErrorOf(reader: JuteReader): number | undefined {
  const codes = multi.response
    .read(reader)
    .results.flatMap(each => (each.op === 'error' ? each.errorCode : []))
  return codes.find(code => code !== ErrorCode.ok) ?? codes[0]
}
