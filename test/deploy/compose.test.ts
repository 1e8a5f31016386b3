import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { root } from '../architecture/repository.ts'
import { program } from '../support/programs.ts'
import { blockOf, shell } from './support/guides.ts'
import { Sandboxes } from './support/sandboxes.ts'

const SLOWLY = { everyMs: 500, timeoutMs: 180_000 }

/** Runs commands in a copy of the folder with the Compose file, and then `docker-compose config`. */
async function configAfter(commands: string, folder: string) {
  cpSync(join(root, 'deploy'), folder, { recursive: true, filter: path => !path.endsWith('.env') })
  const script = `${commands}\n'${program('compose', 'docker-compose')}' --profile restore config --format json`
  // The command needs no daemon, and must not find one.
  const env = { HOME: folder, DOCKER_HOST: `unix://${folder}/none.sock` }
  return JSON.parse(await shell(script, { cwd: join(folder, 'compose'), env }))
}

test('compose - there are no default secrets', { tags: ['compose'] }, async () => {
  await using folder = temporaryFolder()
  await expect(configAfter('echo CONCLAVE_IMAGE=shop:1 >.env', folder.path)).rejects.toThrow(
    /write a random \w+ to \.env/,
  )
})

test(
  'compose - its services run a task, and restore a backup',
  { tags: ['compose', 'root'] },
  async ({ onTestFailed }) => {
    await using folder = temporaryFolder()
    const { services, configs } = await configAfter(blockOf('compose', 'openssl rand'), folder.path)
    expect(Object.values(services).flatMap(({ ports = [] }) => ports)).toMatchObject([
      { host_ip: '127.0.0.1', target: 8080 },
    ])
    await using sandboxes = new Sandboxes(Object.keys(services))
    onTestFailed(() => void process.stderr.write(sandboxes.logs))
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder.path, name), text)
      return join(folder.path, name)
    }
    const start = (
      name: string,
      command = [...services[name].entrypoint, ...services[name].command],
    ): TestProcess => {
      const { environment, volumes = [], configs: files = [] } = services[name]
      const mounts = [
        ...['/tmp', '/var/tmp'].map(target => ({
          source: sandboxes.volume(`${name}${target}`),
          target,
          isWritable: true,
        })),
        ...volumes.map(({ type, source, target, read_only }) => ({
          source: type === 'volume' ? sandboxes.volume(source) : source,
          target,
          isWritable: !read_only,
        })),
        ...files.map(({ source, target }) => ({
          source: file(`${name}-${source}-${(count += 1)}`, configs[source].content),
          target,
        })),
      ]
      return sandboxes.start(name, { image: 'node', command, env: environment, mounts })
    }
    let count = 0
    const [, token] = /OPERATOR_TOKEN=(.*)/.exec(readFileSync(join(folder.path, 'compose/.env'), 'utf8'))!
    const api = `http://${sandboxes.addressOf('gateway')}:8080/api/v1`
    const ask = (path: string, body?: object) =>
      sandboxes.request(
        'gateway',
        api + path,
        '-H',
        `Authorization: Bearer ${token}`,
        ...(body ? ['-d', `@${file('body', JSON.stringify(body))}`] : []),
      )

    start('server')
    start('node')
    await eventually(
      async () => (await start('node', services.node.healthcheck.test.slice(1)).ended).code === 0,
      SLOWLY,
    )
    start('gateway')
    await eventually(async () => (await ask('/queues/texts/pause', {})).status === 204, SLOWLY)
    expect((await sandboxes.request('gateway', `${api}/queues`)).status).toBe(401)
    const { id } = JSON.parse(
      (await ask('/queues/texts/tasks', { task: 'length', input: 'x'.repeat(300_000) })).body,
    )
    const backup = await start('backup').line(line => /^The backup is (\S+)\.$/.exec(line)?.[1])
    const values = join(sandboxes.volume('store'), readdirSync(sandboxes.volume('store'))[0]!, 'values')
    expect(readdirSync(values)).toHaveLength(1)
    await ask(`/tasks/${id}/cancel`, {})
    rmSync(values, { recursive: true })

    const listing = start('restore')
    expect([(await listing.ended).code, listing.stderr]).toEqual([
      1,
      `there is no backup ''; the backups are: ${backup}\n`,
    ])
    const [, ...flags] = blockOf('compose', '--rm restore').trim().split(' restore ')[1]!.split(' ')
    const restore = start('restore', [...services.restore.entrypoint, backup, ...flags])
    expect((await restore.ended).code, restore.stderr).toBe(0)
    await eventually(async () => (await ask('/queues/texts/resume', {})).status === 204, SLOWLY)
    await eventually(
      async () => JSON.parse((await ask(`/tasks/${id}/result`)).body).value === 300_000,
      SLOWLY,
    )
  },
)
