import { X509Certificate } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import tls from 'node:tls'
import threads from 'node:worker_threads'
import { nodeClock, nodeDisk, nodeNetwork, nodeRandom, realClock, type Endpoint } from '@conclave/core'
import { SimulatedDisk } from '@conclave/testing'
import { certify, newPrivateKey } from '../../../../../hub/src/access/hub-key.ts'
import { processClock } from '../../../../src/run/permit/thread-permit.ts'
import { currentHost, type Host } from './host.ts'
import { socketOf } from './requests.ts'

export const HUB_KEY = certify(newPrivateKey())
const CERTIFICATE = { raw: new X509Certificate(HUB_KEY.certificate).raw }

/** The watchdog's thread acts only while a handler blocks, and nothing blocks in virtual time. */
class IdleThread extends EventEmitter {
  constructor() {
    super()
    queueMicrotask(() => this.emit('message', 'loaded'))
  }

  terminate = (): Promise<number> => Promise.resolve(0)
}

class IdleChannel {
  readonly port1 = { postMessage: () => {} }
  readonly port2 = {}
}

/**
 * Gives code without a `Platform` the clock, the network and the name of its simulated host. TLS passes bytes as they are.
 * `vi.mock` would not reach compiled packages, and would last beyond a file of unit tests. Returns the function that undoes it.
 */
export function replacePlatform(outside: Host): () => void {
  const host = (): Host => currentHost.getStore() ?? outside
  const ofHost = (port: object, name: keyof Host['platform']) =>
    Object.fromEntries(
      Object.keys(port).map(method => [method, (...given) => host().platform[name][method](...given)]),
    )
  const disk = new SimulatedDisk()
  const connect = ({ host: name, port }: Endpoint) =>
    Object.assign(socketOf(host(), host().platform.network.connect({ host: name, port })), {
      getPeerCertificate: () => CERTIFICATE,
    })
  const replacements: [object, object][] = [
    [realClock, ofHost(realClock, 'clock')],
    [processClock, ofHost(processClock, 'clock')],
    [nodeClock, ofHost(nodeClock, 'clock')],
    [nodeRandom, ofHost(nodeRandom, 'random')],
    [nodeNetwork, ofHost(nodeNetwork, 'network')],
    [nodeDisk, Object.fromEntries(Object.keys(nodeDisk).map(name => [name, disk[name]?.bind(disk)]))],
    // The scope of pids includes this name, so no process can prove the death of another.
    [os, { hostname: () => host().name }],
    [
      tls,
      {
        connect,
        TLSSocket: function (socket: unknown) {
          return socket
        },
      },
    ],
    [threads, { Worker: IdleThread, MessageChannel: IdleChannel }],
  ]
  const originals = replacements.map(([target, own]) => Object.keys(own).map(name => [name, target[name]]))
  for (const [target, own] of replacements) Object.assign(target, own)
  syncBuiltinESMExports()
  return () => {
    replacements.forEach(([target], at) => Object.assign(target, Object.fromEntries(originals[at]!)))
    syncBuiltinESMExports()
    // Each promise of later tests would pay for it.
    currentHost.disable()
  }
}
