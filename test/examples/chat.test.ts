import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { folderOf } from '../../scripts/programs.mjs'
import { root } from '../docs/examples.ts'
import { conclave, start } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'
import { program } from '../support/programs.ts'

const PATIENCE = { timeoutMs: 90_000, everyMs: 200 }

test(
  'chat - real clients talk through restarts of the hub and of the replicas',
  { tags: ['socket-io'], timeout: 300_000 },
  async () => {
    await using scene = await hubScene()
    const [folder, port] = [join(scene.folder, 'chat'), await freePort()]
    cpSync(join(root, 'examples/chat'), folder, { recursive: true })
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(join(root, 'packages/conclave'), join(folder, 'node_modules/conclave'))
    symlinkSync(join(folderOf('socket-io'), 'node_modules/socket.io'), join(folder, 'node_modules/socket.io'))
    const [, command] = /^conclave (up.*)/m.exec(readFileSync(join(folder, 'README.md'), 'utf8'))!
    const env = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
    await using _agent = start(command.replace('3000', String(port)).split(' '), env, folder)
    await eventually(async () => (await conclave(['status'], env)).stdout.includes('3 of 3 ready'), PATIENCE)
    const origin = `http://127.0.0.1:${port}`
    const [script] = /\/socket\.io\/[\w.]+/.exec(await (await fetch(origin)).text())!
    expect(await (await fetch(origin + script)).text()).toContain('Socket.IO')

    const { io } = createRequire(program('socket-io'))('socket.io-client')
    const users = Array.from({ length: 6 }, () => {
      const user = {
        socket: io(origin, { transports: ['websocket'], forceNew: true }),
        lines: [],
        connections: 0,
      }
      user.socket.on('said', line => user.lines.push(line)).on('connect', () => user.connections++)
      onTestFinished(() => void user.socket.close())
      return user
    })
    const talk = async (meanwhile?) => {
      await eventually(() => users.every(({ socket }) => socket.connected), PATIENCE)
      const lines = [...Array.from({ length: 60 }, (_, i) => `line ${i}`), { photo: Buffer.from([0, 255]) }]
      for (const [i, line] of lines.entries()) users[i % 6].socket.emit('say', line)
      await meanwhile?.()
      await eventually(() => users.every(user => user.lines.length >= lines.length), PATIENCE)
      for (const user of users) {
        expect(user.lines).toHaveLength(lines.length)
        expect(user.lines.splice(0)).toEqual(expect.arrayContaining(lines))
      }
    }
    await talk()
    expect(await new Promise(resolve => users[0].socket.once('users', resolve).emit('who'))).toBe(6)
    await scene.hub.close()
    await talk(() => scene.start())
    expect(users.map(({ connections }) => connections)).toEqual(Array(6).fill(1))

    await conclave(['topics', 'remove', 'chat'], env)
    await eventually(() => users.every(({ connections }) => connections === 2), PATIENCE)
    expect(await conclave(['restart'], env, folder)).toMatchObject({ code: 0 })
    await eventually(() => users.every(({ connections }) => connections > 2), PATIENCE)
    await talk()
  },
)
