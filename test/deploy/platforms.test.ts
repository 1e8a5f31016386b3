import { readdirSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { program } from '../support/programs.ts'
import { blockOf, shell } from './support/guides.ts'
import { HubSite, type Variables } from './support/hub-site.ts'

const COMMANDS = {
  fly: /^hub = "(.*)"/m.exec(blockOf('platforms', '[processes]'))![1]!,
  render: /dockerCommand: (.*)/.exec(blockOf('platforms', 'pserv'))![1]!,
  ecs: JSON.parse(blockOf('platforms', '"family"')).containerDefinitions[0].command.join(' '),
}

/** Runs the guide's `hub init` with the name that the hub has here. */
function init(site: HubSite, guide: string): Promise<string> {
  const [line] = /.*hub init.*/.exec(blockOf(guide, 'hub init'))!
  return site.run('web', line.replace('npx ', '').replace(/\S+(?=:7000)/, 'hub'))
}

async function expectToServe(site: HubSite, env: Variables, backups: string): Promise<void> {
  const web = await site.startApplication('web', env)
  await web.ask('work')
  expect(await web.ask('echoLarge', 300_000)).toBe(true)
  await eventually(() => readdirSync(site.volume(`hub${backups}`)).some(name => name.endsWith('.backup')))
}

test.for(Object.entries(COMMANDS))(
  'platforms - the hub of %s runs a task, and takes a backup',
  { tags: ['root'] },
  async ([, command]) => {
    await using site = new HubSite(['hub', 'web'])
    await init(site, 'platforms')
    const { CONCLAVE_CONNECT = '', CONCLAVE_OPERATOR: _, ...env } = site.variablesIn('secrets.env')
    await site.startHub(command, env)
    await expectToServe(site, { CONCLAVE_CONNECT }, '/data/backups')
  },
)

test(
  'platforms - the hub of Compose runs a task, and guards its dashboard',
  { tags: ['root', 'compose'] },
  async () => {
    await using site = new HubSite(['hub', 'web'])
    await init(site, 'compose')
    const cwd = site.volume('home')
    const { version } = JSON.parse(readText('package.json'))
    const [unpack] = blockOf('compose', 'hub init').split('\n')
    const script = `tar -czf conclave-${version}.tgz -C '${root}' --transform s,^,package/, deploy
${unpack}
'${program('compose', 'docker-compose')}' config --format json`
    // The command needs no daemon, and must not find one.
    const env = { HOME: cwd, DOCKER_HOST: `unix://${cwd}/none.sock` }
    const { hub, app } = JSON.parse(await shell(script, { cwd, env })).services
    expect(Object.keys(app.environment)).toEqual(['CONCLAVE_CONNECT'])
    await site.startHub(hub.command.join(' '), hub.environment)
    await expectToServe(site, app.environment, '/backups')
    await site.run(
      'hub',
      hub.healthcheck.test
        .slice(1)
        .map(word => `"${word}"`)
        .join(' '),
    )

    const { CONCLAVE_CONNECT, CONCLAVE_OPERATOR } = site.variablesIn('.env')
    const open = async (url: string) => {
      const api = `http://${site.addressOf('hub')}:${hub.ports[0].target}/api/v1/queues`
      return (await site.request('web', api, '-H', `Authorization: Bearer ${new URL(url).password}`)).status
    }
    expect([await open(CONCLAVE_CONNECT!), await open(CONCLAVE_OPERATOR!)]).toEqual([401, 200])
  },
)
