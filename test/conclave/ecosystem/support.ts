import {
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  symlinkSync,
  writeFileSync,
  existsSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { isStillRunning } from '@conclave/core'
import { eventually, temporaryFolder } from '@conclave/testing'
import { EmbeddedEngine } from 'conclave'
import { expect, onTestFinished } from 'vitest'
import { BIN, runProcess, startConclave } from '../../support/conclave.ts'

/** Answers with its version and its pid. It follows pm2's conventions. */
export const WEB = `require('http').createServer((request, response) => response.end(request.url === '/headers' ? JSON.stringify(request.headers) : process.env.VERSION))
  .listen(process.env.PORT, '127.0.0.1', () => { console.log('listening'); process.send?.('ready') })
process.on('SIGINT', () => { console.log('interrupted'); process.exit() })`
/** Sends `ready`, so that the tests need not wait for it to settle. */
export const WORKER = `console.log('working', process.pid); process.send?.('ready'); setInterval(() => {}, 1000)`

export const fileOf = (...apps: object[]): string =>
  `module.exports = ${JSON.stringify({ apps: apps.map(app => ({ wait_ready: true, ...app })) })}`

/** A user with an empty home folder. Each agent and server of that user ends with the test. */
export function openHome(files: Record<string, string> = {}, variables: Record<string, string> = {}) {
  const temporary = temporaryFolder()
  const path = (file = ''): string => join(realpathSync(temporary.path), file)
  const env = { XDG_DATA_HOME: path('data'), NO_COLOR: '1', ...variables }
  const inData = (folder: string) =>
    existsSync(path(folder)) ? readdirSync(path(folder)).map(name => path(`${folder}/${name}`)) : []
  const agentFiles = (extension: string) =>
    inData('data/conclave/.agents').filter(file => file.endsWith(extension))
  const entries = () => agentFiles('.agent').map(file => JSON.parse(readFileSync(file, 'utf8')))
  const write = (texts: Record<string, string>): void => {
    for (const [file, text] of Object.entries(texts)) {
      mkdirSync(dirname(path(file)), { recursive: true })
      writeFileSync(path(file), text)
    }
  }
  write(files)
  onTestFinished(async () => {
    const agents = entries()
      .map(entry => entry.process)
      .filter(isStillRunning)
    for (const { pid } of agents) process.kill(pid, 'SIGTERM')
    await eventually(() => !agents.some(isStillRunning))
    for (const folder of inData('data/conclave'))
      if (!folder.endsWith('.agents')) await new EmbeddedEngine(folder).stop()
    await temporary.remove()
  })
  const optionsOf = (cwd: string, more = {}) => ({ cwd: path(cwd), env: { ...env, PWD: path(cwd), ...more } })
  const run = (words: string, cwd = 'shop', more = {}, bin = BIN) =>
    runProcess([process.execPath, bin, ...words.split(' ')], optionsOf(cwd, more))
  return {
    path,
    env,
    write,
    entries,
    agentFiles,
    run,
    /** Runs a command that must succeed. */
    async ok(words: string, cwd = 'shop', more = {}) {
      const ended = await run(words, cwd, more)
      expect(ended.code, ended.stderr).toBe(0)
      return ended
    },
    start(words: string, cwd = 'shop', more = {}) {
      const started = startConclave(words.split(' '), optionsOf(cwd, more))
      onTestFinished(async () => void (await started.terminate()))
      return started
    },
    link(name: string, target: string): void {
      symlinkSync(target, path(`${name}.new`))
      renameSync(path(`${name}.new`), path(name))
    },
  }
}

/** Sends one request after the other until `work` has finished, and returns those that have failed. */
export async function underLoad(port: number, work: () => Promise<void>): Promise<readonly string[]> {
  const failed: string[] = []
  const done = new AbortController()
  const request = async (): Promise<true | undefined> => {
    const response = await fetch(`http://127.0.0.1:${port}`).catch(String)
    if (typeof response === 'string' || !response.ok)
      failed.push(typeof response === 'string' ? response : response.statusText)
    if (typeof response !== 'string') await response.arrayBuffer()
    return done.signal.aborted || undefined
  }
  await Promise.all([
    eventually(request, { everyMs: 20, timeoutMs: 600_000 }),
    work().finally(() => done.abort()),
  ])
  return failed
}
