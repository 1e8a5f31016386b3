import { expect, test } from 'vitest'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'

test("zk - an application's URL lists what it may see, and hears why it may not do more", async () => {
  await using scene = await hubScene()
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  const client = (await scene.connect()).zk
  await client.ensurePath('/app/orders')
  const zk = (...words: string[]) => conclave(['zk', ...words], { CONCLAVE_CONNECT: scene.url })
  const warning = expect.stringMatching(
    /^Warning: no permission to look into \/conclave-hub, .*operator's URL.*\n$/,
  )

  const tree = await zk('tree', '/')
  expect(tree).toMatchObject({ code: 0, stderr: warning })
  expect(tree.stdout).toContain('├── app\n│   └── orders\n')
  const list = await zk('ls', '-R', '/')
  expect(list).toMatchObject({ code: 0, stderr: warning })
  expect(list.stdout.split('\n')).toEqual(expect.arrayContaining(['/app/orders', '/conclave-hub']))
  expect(list.stdout).not.toContain('/conclave/default/workers/')
  expect(await zk('diff', operator)).toMatchObject({ code: 0, stdout: '', stderr: warning })
  expect((await zk('version')).stdout).toMatch(/: \d+\.\d+/)

  const refusal = expect.stringMatching(/secret 'app' with the scope work; name a path .* operator's URL\n$/)
  for (const words of [
    ['tree', '/conclave-hub'],
    ['export', '/'],
    ['deleteall', '/'],
  ])
    expect(await zk(...words)).toMatchObject({ code: 1, stdout: '', stderr: refusal })
  expect(await client.exists('/app/orders')).not.toBeNull()

  await client.create('/private', '', { acl: [{ scheme: 'digest', id: 'ada:hash', perms: 31 }] })
  expect((await zk('get', '/private')).stderr).toContain('not permitted by the ACL')
})
