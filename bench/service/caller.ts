// `caller.js PROTOCOL ADDRESS CLIENT` runs a turn for each load that its parent sends.

import { on } from 'node:events'
import { loadProtocol } from './protocol.ts'

export interface Load {
  readonly concurrency: number
  readonly bytes: number
  readonly seconds: number
}

export interface CallTurn {
  readonly calls: number
  readonly perSecond: number
  readonly cpuMicroseconds: number
}

process.on('disconnect', () => process.exit())
const [name, address, client] = process.argv.slice(2) as [string, string, string]
const [protocol, require] = await loadProtocol(name)
const call = await protocol.connect(require, address, client)
await call({ text: '' })
process.send!('ready')
for await (const [load] of on(process, 'message')) process.send!(await runTurn(load as Load))

async function runTurn({ concurrency, bytes, seconds }: Load): Promise<CallTurn> {
  const message = { text: 'x'.repeat(bytes) }
  const [cpu, startMs] = [process.cpuUsage(), performance.now()]
  let calls = 0
  const loop = async (): Promise<void> => {
    do {
      if ((await call(message)).text.length !== bytes) throw new Error(`${client} has got a wrong echo`)
      calls++
    } while (performance.now() - startMs < 1_000 * seconds)
  }
  await Promise.all(Array.from({ length: concurrency }, loop))
  const { user, system } = process.cpuUsage(cpu)
  return {
    calls,
    perSecond: (1_000 * calls) / (performance.now() - startMs),
    cpuMicroseconds: (user + system) / calls,
  }
}
