// Runs commands of `conclave` one after the other, for `runConclave`. Each command has the whole process, so
// it uses the real streams, variables and working folder. A command that leaves anything behind ends the
// process, as it would in `bin.ts`.

import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { readdirSync, readlinkSync } from 'node:fs'
import { main } from '../../packages/conclave/dist/program/main.js'

const outputs = [process.stdout, process.stderr]
const originalConsole = console

/** The command's timers. The exit of a process would cancel them, such as those of `AbortSignal.timeout`. */
const timers = []
createHook({ init: (_id, type, _trigger, timer) => type === 'Timeout' && timers.push(timer) }).enable()

function openFiles() {
  return readdirSync('/proc/self/fd').flatMap(descriptor => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`)
    } catch {
      // This descriptor belonged to the listing.
      return []
    }
  })
}

/** Describes the state that the next command would inherit. */
async function describeState() {
  // Node.js releases closed handles by the end of the next turn.
  await new Promise(resolve => setImmediate(() => setImmediate(resolve)))
  return JSON.stringify({
    hasReadInput: process.stdin.destroyed || process.stdin.readableFlowing !== null,
    hasReplacedConsole: console !== originalConsole,
    resources: process.getActiveResourcesInfo().filter(kind => kind !== 'PipeWrap'),
    files: openFiles(),
  })
}

function writeToOutputs(text) {
  return Promise.all(outputs.map(stream => new Promise(resolve => stream.write(text, resolve))))
}

const cleanState = await describeState()
for (;;) {
  const [{ argv, cwd, env, endMark }] = await once(process, 'message')
  for (const name of Object.keys(process.env)) delete process.env[name]
  Object.assign(process.env, env)
  process.chdir(cwd)
  process.argv = argv
  const code = await main(argv)
  await writeToOutputs('')
  if ((await describeState()) !== cleanState) process.exit(code)
  for (const timer of timers.splice(0)) clearTimeout(timer)
  for (const stream of outputs) stream.removeAllListeners('error')
  // The test may unmount its folder.
  process.chdir('/')
  void writeToOutputs(endMark)
  process.send(code)
}
