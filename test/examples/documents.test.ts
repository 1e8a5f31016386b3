import { defaultMaxListeners, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { PROGRAMS } from '../../scripts/programs.mjs'
import { root } from '../docs/examples.ts'
import { launchBrowser } from '../gateway/open-dashboard.ts'
import { conclave, start } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'
import { installDocuments, NEEDS } from './support/documents.ts'

const PATIENCE = { timeoutMs: 90_000, everyMs: 200 }
const read = (file: string): string => readFileSync(join(root, 'examples/documents', file), 'utf8')

test(
  'documents - the server has at most 120 lines, and the tests use its versions',
  { tags: ['quick'] },
  () => {
    expect(read('app.js').trim().split('\n').length).toBeLessThanOrEqual(120)
    const pinned = Object.entries(JSON.parse(read('package.json')).dependencies).map(pair => pair.join('@'))
    expect(pinned.sort()).toEqual([...PROGRAMS.yjs.npm, ...PROGRAMS.pg.npm].sort())
  },
)

test(
  'documents - two browser pages edit one text through a restart',
  { tags: [...NEEDS, 'browser'], timeout: 300_000 },
  async () => {
    await using example = await installDocuments()
    await using scene = await hubScene()
    const port = await freePort()
    const [, command] = /^conclave (up.*)/m.exec(read('README.md'))!
    const env = {
      CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }),
      DATABASE_URL: example.postgres.url,
    }
    await using _agent = start(command!.replace('3000', String(port)).split(' '), env, example.folder)
    await eventually(async () => (await conclave(['status'], env)).stdout.includes('3 of 3 ready'), PATIENCE)
    const browser = await launchBrowser()
    onTestFinished(() => browser.close())
    // Each page has its own context, so the pages share no BroadcastChannel.
    const open = async () => {
      const page = await browser.newPage()
      await page.goto(`http://127.0.0.1:${port}/notes`)
      return page.getByRole('textbox')
    }
    const [ann, bob] = [await open(), await open()]
    const untilShown = (text: string, areas = [ann, bob]) =>
      Promise.all(
        areas.map(area => eventually(async () => expect(await area.inputValue()).toBe(text), PATIENCE)),
      )
    await ann.pressSequentially('tea, März')
    await untilShown('tea, März')
    await bob.press('End')
    await ann.press('Home')
    await ann.press('Delete')
    const [restart] = await Promise.all([
      conclave(['restart'], env, example.folder),
      ann.pressSequentially('green t', { delay: 500 }),
      bob.pressSequentially(' and May', { delay: 500 }),
    ])
    expect(restart).toMatchObject({ code: 0 })
    await bob.pressSequentially('!')
    await untilShown('green tea, März and May!', [ann, bob, await open()])

    const { WebSocket } = createRequire(join(example.folder, 'app.js'))('ws')
    const edits = async () => (await example.database.query("SELECT 1 FROM edits WHERE name = 'bad'")).rows
    for (const [message, code] of [
      [Buffer.from([0, 2, 3, 255, 255, 255]), 1011],
      [Buffer.alloc((1 << 20) + 1), 1009],
    ]) {
      const client = new WebSocket(`ws://127.0.0.1:${port}/edit/bad`)
      await once(client, 'open')
      client.send(message)
      expect([(await once(client, 'close'))[0], await edits()]).toEqual([code, []])
    }
    await expect(once(new WebSocket(`ws://127.0.0.1:${port}/edit/a.b`), 'open')).rejects.toThrow('404')
  },
)

test(
  'documents - a cursor move costs two messages per client, and everybody sees everybody',
  { tags: NEEDS, timeout: 300_000 },
  async () => {
    await using example = await installDocuments()
    await using scene = await hubScene()
    const port = await freePort()
    const [, command] = /^conclave (up.*)/m.exec(read('README.md'))!
    const env = {
      CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }),
      DATABASE_URL: example.postgres.url,
    }
    await using _agent = start(command!.replace('3000', String(port)).split(' '), env, example.folder)
    await eventually(async () => (await conclave(['status'], env)).stdout.includes('3 of 3 ready'), PATIENCE)
    const require = createRequire(join(example.folder, 'app.js'))
    const [{ WebSocket }, { WebsocketProvider }, Y] = ['ws', 'y-websocket', 'yjs'].map(name => require(name))
    let messages = 0
    const count = (data): void => void (messages += Number(Buffer.from(data).includes('"moved"')))
    class CountingSocket extends WebSocket {
      constructor(...args) {
        super(...args)
        this.on('message', count)
      }
      send(data) {
        count(data)
        super.send(data)
      }
    }
    // Each provider listens for the exit of the process.
    process.setMaxListeners(0)
    onTestFinished(() => void process.setMaxListeners(defaultMaxListeners))
    const open = () => {
      const options = { WebSocketPolyfill: CountingSocket, disableBc: true }
      const user = new WebsocketProvider(`ws://127.0.0.1:${port}/edit`, 'notes', new Y.Doc(), options)
      // Stop the renewals, which would repair a missing state after 15 s, and repeat the move.
      clearInterval(user.awareness._checkInterval)
      clearInterval(user._checkInterval)
      onTestFinished(() => user.destroy())
      return user
    }
    const untilSeen = (users, size = users.length) =>
      eventually(() => users.map(({ awareness }) => expect(awareness.getStates().size).toBe(size)), PATIENCE)
    const users = Array.from({ length: 29 }, open)
    await untilSeen(users)
    users.push(open())
    await untilSeen(users)

    // Each client's edit follows its repetition of the move, and reaches the others after any message that the repetition causes.
    const [first, ...others] = users
    first.awareness.setLocalStateField('cursor', 'moved')
    await eventually(
      () => others.every(({ awareness }) => awareness.getStates().get(first.doc.clientID).cursor),
      PATIENCE,
    )
    for (const { doc } of users) doc.getText().insert(0, 'x')
    await eventually(() => users.every(({ doc }) => doc.getText().length === 30), PATIENCE)
    expect(messages).toBe(60)

    first.shouldConnect = false
    first.ws.terminate()
    await untilSeen(others)
    first.connect()
    await untilSeen(others, 30)
    expect(await conclave(['restart'], env, example.folder)).toMatchObject({ code: 0 })
    // The next owner learns of everybody. A client that has reconnected alone ignores the old states until their renewal.
    await untilSeen([open()], 31)
    await eventually(() => users.every(({ synced }) => synced), PATIENCE)
    for (const { awareness } of users) awareness.setLocalState(awareness.getLocalState())
    await untilSeen(users, 31)

    const malformed = new WebSocket(`ws://127.0.0.1:${port}/edit/notes`)
    await once(malformed, 'open')
    malformed.send(Buffer.from([1, 5, 1, 7, 1, 1, ...Buffer.from('{')]))
    expect((await once(malformed, 'close'))[0]).toBe(1011)
  },
)
