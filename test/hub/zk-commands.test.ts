import { afterAll, beforeAll, expect, test } from 'vitest'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const WARNING = expect.stringMatching(
  /^Warning: no permission to look into \/conclave-hub, .*operator's URL/m,
)

let scene: Awaited<ReturnType<typeof hubScene>>
let client
beforeAll(async () => {
  scene = await hubScene()
  client = (await scene.connect()).zk
  await client.ensurePath('/app/orders')
})
afterAll(() => scene[Symbol.asyncDispose]())

const zk = (...words: string[]) => conclave(['zk', ...words], { CONCLAVE_CONNECT: scene.url })

test("zk - tree and ls -R show what an application's URL may see, and warn of the rest", async () => {
  const tree = await zk('tree', '/')
  expect(tree).toMatchObject({ code: 0, stderr: WARNING })
  expect(tree.stdout).toContain('├── app\n│   └── orders\n')
  const list = await zk('ls', '-R', '/')
  expect(list).toMatchObject({ code: 0, stderr: WARNING })
  expect(list.stdout.split('\n')).toEqual(expect.arrayContaining(['/app/orders', '/conclave-hub']))
  expect(list.stdout).not.toContain('/conclave/default/workers/')
})

test('zk - diff takes no hidden znode for a difference', async () => {
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  expect(await zk('diff', operator)).toMatchObject({ code: 0, stdout: '', stderr: WARNING })
})

test('zk - version asks the server of a hub', async () => {
  expect((await zk('version')).stdout).toMatch(/: \d+\.\d+/)
})

test.each(['tree /conclave-hub', 'export /', 'deleteall /'])(
  'zk - a hub says why it refuses %s',
  async line => {
    const stderr = expect.stringMatching(/secret 'app' with the scope work; name a path .* operator's URL/)
    expect(await zk(...line.split(' '))).toMatchObject({ code: 1, stdout: '', stderr })
    expect(await client.exists('/app/orders')).not.toBeNull()
  },
)

test('zk - the refusal of an access list is not blamed on the hub', async () => {
  await client.create('/private', '', { acl: [{ scheme: 'digest', id: 'ada:hash', perms: 31 }] })
  const { stderr } = await zk('get', '/private')
  await client.delete('/private')
  expect(stderr).toContain('not permitted by the ACL')
})

test("locks - names only a few hidden znodes, and none of the hub's own", async () => {
  const locks = async (...words: string[]) =>
    (await conclave(['locks', ...words], { CONCLAVE_CONNECT: scene.url })).stderr
  expect(await locks()).not.toContain('Not searched')
  expect(await locks('/conclave-hub')).toContain('missing permissions: /conclave-hub\n')
  const acl = [{ scheme: 'digest', id: 'nobody:x', perms: 31 }]
  for (let n = 0; n < 6; n++) await client.create(`/closed-${n}`, '', { acl, mode: 'ephemeral' })
  expect(await locks()).toMatch(/missing permissions: (\/closed-\d, ){5}…$/m)
})
