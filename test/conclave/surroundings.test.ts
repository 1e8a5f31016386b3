// Programs that name their home folder, or run under `node:cluster`.

import { readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess, eventually, freePort } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { root } from '../architecture/repository.ts'
import { Project } from '../install/project.ts'
import { BIN } from '../support/conclave.ts'

function projectWith(files: Record<string, string>): Project {
  const project = new Project()
  project.write({ ...files, 'tasks.js': 'export const get = name => process.env[name]' })
  symlinkSync(join(root, 'node_modules'), join(project.folder, 'node_modules'))
  Object.assign(project.env, { HOME: project.beside('home') })
  return project
}

test('paths - ~ is the home folder', async () => {
  await using project = projectWith({
    'main.js': `
      import { connectCluster, EmbeddedEngine } from 'conclave'
      import { EmbeddedServer } from 'conclave/server'
      const cluster = await connectCluster({ connect: 'embedded:~/data' })
      await cluster.queue('a').work(() => 1, { valuesFolder: '~/values' })
      await cluster.store.set('~/store')
      await cluster.close()
      await new EmbeddedEngine('~/data').stop()
      await (await EmbeddedServer.start({ dataDir: '~/server', port: 0 })).close()`,
  })
  await project.run([process.execPath, 'main.js'])
  await project.run([process.execPath, BIN, 'ensemble', 'init', '--hosts=a,b,c', '--out=~/ensemble'])
  expect(readdirSync(project.beside('home')).sort()).toEqual([
    'data',
    'ensemble',
    'server',
    'store',
    'values',
  ])
  expect(readdirSync(project.folder)).not.toContain('~')
})

test('paths - data that an earlier release has put into a folder named ~ stays in use', async () => {
  await using project = projectWith({
    '~/data/version-2/log.1': '',
    'main.js': `import { EmbeddedEngine } from 'conclave'\nconsole.log(new EmbeddedEngine('~/data').folder)`,
  })
  expect(await project.run([process.execPath, 'main.js'])).toEqual([join(project.folder, '~/data')])
})

test('paths - a file of variables can name a store in the home folder', async () => {
  await using server = await EmbeddedServerProcess.start()
  await using project = projectWith({
    '.env': 'PROXY= \nTOKEN=secret\n  # The store\nCONCLAVE_STORE_URL=~/store\n',
  })
  const connect = server.connectString
  project.start([
    process.execPath,
    BIN,
    'join',
    '--connect',
    connect,
    '--tasks=tasks.js',
    '--env-file',
    '.env',
  ])
  await using cluster = await connectCluster({ connect })
  const get = async (name: string) => (await cluster.queue('a').add('get', name)).result()
  expect([await get('PROXY'), await get('TOKEN')]).toEqual(['', 'secret'])
  await eventually(() => expect(readdirSync(project.beside('home'))).toEqual(['store']))
})

test.each(['any', 'the same'])(
  'node:cluster - four nodes that ask for %s port get four ports',
  async wish => {
    await using server = await EmbeddedServerProcess.start()
    const connect = server.connectString
    await using project = projectWith({
      'main.js': `
      import cluster from 'node:cluster'
      import { joinCluster } from 'conclave'
      const options = ${JSON.stringify({ connect, slots: 1, host: '127.0.0.1', port: wish === 'any' ? 0 : await freePort() })}
      if (cluster.isPrimary) for (let i = 0; i < 4; i++) cluster.fork()
      else await joinCluster({ ...options, tasks: new URL('./tasks.js', import.meta.url) })`,
    })
    project.start([process.execPath, 'main.js'])
    await using cluster = await connectCluster({ connect })
    await eventually(async () => {
      const { leader, workers } = await cluster.status()
      return expect(new Set([leader!.endpoint!, ...workers].map(({ port }) => port)).size).toBe(4)
    })
  },
)
