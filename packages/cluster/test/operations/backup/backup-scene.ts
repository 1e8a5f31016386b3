import { createHash } from 'node:crypto'
import { expect } from 'vitest'
import { withApplications, type Applications } from '../../support/applications.ts'

export const FILE = '/saved/file'
export const LARGE = 300_000

export const HANDLERS = {
  lengthOf: (text: string) => text.length,
  repeat: (length: number) => 'x'.repeat(length),
  async flow(_, { step, waitFor }) {
    const text = await step('large', () => 's'.repeat(LARGE))
    await waitFor('go')
    return [text.length, (await waitFor('early')).length]
  },
}

/** Runs a story with an `app`, and an `operator` who saves and restores its cluster from another host. */
export function withBackups(story: (scene: Awaited<ReturnType<typeof start>>) => Promise<unknown>) {
  return withApplications(async scene => story(await start(scene)))
}

async function start(scene: Applications) {
  const { world, connect } = scene
  const [app, operator] = [await connect('app'), await connect('operator')]
  await world.disk.makeFolder('/saved')
  return {
    ...{ ...scene, app, operator },
    backUp: (options = {}, { cluster } = operator) =>
      cluster.backup(FILE, { valuesFolder: '/operator', ...options }),
    restore: (options = {}, { cluster } = operator) =>
      cluster.restore(FILE, { valuesFolder: '/operator', ...options }),
    /** Leaves a backlog, and four large values of different kinds. Returns the check that a cluster has it all. */
    async fill() {
      const { queue, work } = app
      const { lengthOf, ...others } = HANDLERS
      await work(others)
      // The backlog comes first. Beside large values, it would be too small to move to the store.
      const lengths = Array.from({ length: 16 }, (_, at) => 1_000 + at)
      const waiting = await queue.addMany(
        lengths.map(length => ({ task: 'lengthOf', input: 'i'.repeat(length) })),
      )
      await world.sleep(3_000)
      const [ended, flow] = [await queue.add('repeat', LARGE), await queue.add('flow')]
      await flow.send('early', 'e'.repeat(LARGE))
      await world.sleep(1_000)
      await queue.pause()
      await work({ lengthOf })
      waiting.push(await queue.add('lengthOf', 'i'.repeat(LARGE)))
      return async ({ cluster }: typeof app) => {
        await cluster.queue('q').resume()
        await cluster.task(flow.id).send('go')
        const [text, ...results] = await Promise.all(
          [ended, flow, ...waiting].map(({ id }) => cluster.task<string>(id).result()),
        )
        expect([text!.length, ...results]).toEqual([LARGE, [LARGE, LARGE], ...lengths, LARGE])
      }
    },
    /** Changes the last record of the file, as if another release had written it. */
    editMoment(changes: object) {
      const bytes = world.disk.bytes(FILE)
      const at = bytes.lastIndexOf('{"type":"end"')
      const json = Buffer.from(JSON.stringify({ ...JSON.parse(String(bytes.subarray(at, -32))), ...changes }))
      const body = Buffer.concat([bytes.subarray(0, at), json])
      body.writeUInt32BE(json.length, at - 8)
      world.disk.put(FILE, Buffer.concat([body, createHash('sha256').update(body).digest()]))
    },
  }
}
