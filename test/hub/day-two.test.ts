import { execFileSync } from 'node:child_process'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseHubUrl, unquote } from '@conclave/client'
import { temporaryFolder } from '@conclave/testing'
import { startGateway } from 'conclave'
import { checkBackup } from 'conclave/cluster'
import { expect, onTestFinished, test } from 'vitest'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'

test('hub init - adds to a file of variables, which a shell can load, and which stays private', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  const file = join(folder.path, '.env')
  writeFileSync(file, 'LAST=line', { mode: 0o644 })
  const init = (path = file) => conclave(['hub', 'init', '--peers', 'a,b,c', '--add-to', path])
  expect(await init()).toMatchObject({ code: 0, output: '' })
  const text = readFileSync(file, 'utf8')
  const loaded = execFileSync('sh', ['-c', '. "$0"; echo "$LAST $CONCLAVE_CONNECT $CONCLAVE_OPERATOR"', file])
  const [last, ...urls] = String(loaded).trim().split(' ')
  expect([last, ...urls.map(url => parseHubUrl(url).endpoints.length)]).toEqual(['line', 3, 3])
  // Docker keeps all that follows the equals sign.
  expect(unquote(/^CONCLAVE_CONNECT=(.*)/m.exec(text)![1]!)).toBe(urls[0])
  expect(statSync(file).mode & 0o777).toBe(0o600)

  expect(await init()).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('has CONCLAVE_HUB_KEY already'),
  })
  expect(readFileSync(file, 'utf8')).toBe(text)
  expect((await init(folder.path)).stderr).toContain(`cannot be added to ${folder.path} (EISDIR)`)
})

test('restore - joins the parts of a downloaded backup', async () => {
  await using scene = await hubScene()
  const file = join(scene.folder, 'shop.backup')
  await (await scene.connectAs('operate')).backup(file)
  const bytes = readFileSync(file)
  writeFileSync(file, bytes.subarray(0, 40))
  writeFileSync(`${file}.part-000001`, bytes.subarray(40, 80))
  expect((await conclave(['restore', '--check', file])).stderr).toContain(
    `${file} cannot be restored: it is cut off`,
  )
  writeFileSync(`${file}.part-000002`, bytes.subarray(80))
  expect((await conclave(['restore', '--check', file])).stderr).toContain(`${file} is whole`)

  // The last record of this part goes on in the next one.
  const lengths = Buffer.from([0, 0, 0, 2, 2, 0, 0, 0])
  const first = join(scene.folder, 'first.backup')
  writeFileSync(first, Buffer.concat([bytes.subarray(0, 16), lengths, Buffer.from('{}')], 2 ** 25))
  await expect(checkBackup(first)).rejects.toThrow('all its files .part-N')
  await expect(checkBackup('s3://bucket/backups/a.backup')).rejects.toThrow("only 'conclave restore'")
})

test('dashboard - with a secret that may only read, a change gets 403', async () => {
  await using scene = await hubScene()
  await (await scene.connect()).queue('q').add('run')
  await using gateway = await startGateway(await scene.connectAs('read'))
  const answer = await fetch(`${gateway.url}/api/v1/queues/q/pause`, { method: 'POST' })
  expect([answer.status, (await answer.json()).detail]).toEqual([
    403,
    expect.stringContaining("has the scope 'read'"),
  ])
})
