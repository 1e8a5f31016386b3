// @module-tag apache-zookeeper

import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { describe, expect, onTestFailed, test } from 'vitest'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { conclave } from './support/command.ts'

const LARGE = randomBytes(750_000).toString('base64')
const PATIENCE = { timeoutMs: 150_000, everyMs: 500 }
const REDUNDANT = 'the cluster would survive the loss of one more machine'

class StorelessHubs extends ThreeHubs {
  async found() {
    onTestFailed(() => void process.stderr.write(this.logs))
    delete this.env['CONCLAVE_STORE_URL']
    await conclave(['hub', 'init', '--data', this.pathOf(0)], Object.assign(this.env, QUICK_JAVA))
    await this.serve()
    await this.untilStatus(REDUNDANT)
    return connectCluster({ connect: this.env['CONCLAVE_OPERATOR']!, sessionTimeoutMs: 60_000 })
  }

  operate(...args: string[]) {
    return conclave(args, { CONCLAVE_CONNECT: this.env['CONCLAVE_OPERATOR'] })
  }

  untilStatus(text: string): Promise<string> {
    const look = ({ stdout }) => stdout.includes(text) && stdout
    return eventually(() => this.operate('status').then(look), { ...PATIENCE, what: `'${text}'` })
  }

  folderOf(hub: number): string {
    const folder = join(this.pathOf(hub), 'conclave-server.values')
    mkdirSync(folder, { recursive: true })
    return folder
  }

  valuesOf(hub: number): string[] {
    return valuesIn(this.folderOf(hub))
  }

  /** Puts a file in the place of a hub's values, which stops root too. Returns the repair. */
  breakFolder(hub: number): () => void {
    const folder = this.folderOf(hub)
    renameSync(folder, `${folder}.away`)
    writeFileSync(folder, '')
    return () => (rmSync(folder), renameSync(`${folder}.away`, folder))
  }

  /** Puts a dangling link in the place of a hub's values, so it lists none and takes none. Returns the repair. */
  loseFolder(hub: number): () => void {
    const folder = this.folderOf(hub)
    rmSync(folder, { recursive: true })
    symlinkSync(`${folder}.nowhere`, folder)
    return () => unlinkSync(folder)
  }
}

function valuesIn(folder: string): string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return paths.map(path => basename(path)).filter(name => /[\da-f]{64}$/.test(name))
}

describe('storeless hubs', { timeout: 600_000 }, () => {
  test('without a second copy, inputs are refused, while results and workflows wait', async () => {
    await using hubs = new StorelessHubs()
    await using cluster = await hubs.found()
    const queue = cluster.queue('q')
    await hubs.kill(2)
    expect(await hubs.untilStatus('does not answer')).toContain('may not survive')
    const waiting = await cluster.queue('later').add('size', LARGE)
    expect([0, 1].map(hub => hubs.valuesOf(hub).length)).toEqual([1, 1])

    const repair = hubs.breakFolder(1)
    const handlers = {
      size: text => text.length,
      result: () => LARGE,
      step: async (_, { step }) => (await step('large', () => LARGE)).length,
      child: (_, { spawn }) => spawn('large', 'size', LARGE),
      map: async (_, { map }) => (await map('large', 'size', [LARGE])).taskCount,
    }
    await queue.work(handlers, { concurrency: 10 })
    const names = ['result', 'step', 'child', 'map']
    const tasks = await Promise.all(names.map(name => queue.add(name, null, { attempts: 1 })))
    const refusal = {
      code: 'STORE_UNAVAILABLE',
      retryable: true,
      message: expect.stringMatching(/^without a store, two hubs must keep each large value, but only hub@/),
    }
    await expect(queue.add('size', LARGE)).rejects.toMatchObject(refusal)
    await expect(cluster.submit('size', [LARGE])).rejects.toMatchObject(refusal)
    await expect(waiting.send('event', LARGE)).rejects.toMatchObject(refusal)
    expect(await queue.count({ state: 'succeeded' })).toBe(0)
    expect(await (await queue.add('size', 'small')).result()).toBe(5)

    repair()
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([LARGE, 1e6, 1e6, 1])
  })

  test('lost copies end the redundancy until they are back, and a task waits for the only hub with its input', async () => {
    await using hubs = new StorelessHubs()
    await using cluster = await hubs.found()
    const queue = cluster.queue('q')
    const task = await queue.add('size', LARGE, { attempts: 1 })
    const holders = () => HUBS.filter(hub => hubs.valuesOf(hub).length > 0)
    // The hubs would make a new copy within seconds, so `status` could miss the loss.
    const [keeper] = holders()
    const repairs = HUBS.filter(hub => hub !== keeper).map(hub => hubs.loseFolder(hub))
    expect(await hubs.untilStatus('1 large value has only one copy')).toContain('may not survive')
    for (const repair of repairs) repair()
    expect(await hubs.untilStatus(REDUNDANT)).not.toMatch(/store|copy/)
    expect(holders()).toHaveLength(2)
    expect((await hubs.operate('doctor')).output).toContain('no problems')

    const [first, second] = holders() as [number, number]
    await hubs.kill(first)
    expect((await hubs.operate('backup', hubs.pathOf('backup'))).code).toBe(0)
    rmSync(hubs.folderOf(second), { recursive: true })
    await queue.work({ size: text => text.length })
    await eventually(async () => (await queue.count({ state: 'delayed' })) === 1, PATIENCE)
    await hubs.serve([first])
    expect(await task.result()).toBe(1e6)
  })

  test('a full queue names --store, a store can be added and removed, and a restore makes two copies', async () => {
    await using hubs = new StorelessHubs()
    await using cluster = await hubs.found()
    const task = await cluster.queue('q').add('size', LARGE)
    const small = cluster.queue('small', { waitMs: 3_000 })
    await small.configure({ maxBytes: 1_000 })
    await small.add('size', 'x'.repeat(2_000))
    await expect(small.add('size', '')).rejects.toThrow('start the hubs with --store URL')
    const loseCopies = () => HUBS.forEach(hub => rmSync(hubs.folderOf(hub), { recursive: true }))
    const copies = () => HUBS.flatMap(hub => hubs.valuesOf(hub)).length
    await cluster.backup(hubs.pathOf('backup'))
    loseCopies()
    await cluster.restore(hubs.pathOf('backup'), { force: true })
    expect(copies()).toBe(2)

    hubs.env['CONCLAVE_STORE_URL'] = hubs.pathOf('store')
    for (const hub of HUBS) {
      await hubs.processes[hub]!.terminate()
      await hubs.serve([hub])
    }
    await eventually(() => valuesIn(hubs.pathOf('store')).length === 1, PATIENCE)
    loseCopies()
    expect((await hubs.operate('store', 'off')).code).toBe(0)
    await eventually(async () => (await cluster.store.get()).state === 'none', PATIENCE)
    expect(copies()).toBe(2)

    expect((await hubs.operate('store', 'set', hubs.pathOf('other'))).code).toBe(0)
    await eventually(() => valuesIn(hubs.pathOf('other')).length === 1, PATIENCE)
    loseCopies()
    await cluster.queue('q').work({ size: text => text.length })
    expect(await task.result()).toBe(1e6)
  })
})
