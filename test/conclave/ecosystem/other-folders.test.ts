import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { openHome } from './support.ts'

const FOLDERS = { 'srv/shop/src/.keep': '', 'srv/blog/.keep': '', 'home/blog/.keep': '' }

async function startIn(folder: string) {
  const { start, run, path } = openHome(FOLDERS)
  const up = start('up -n 2 -- sleep 600', folder)
  await eventually(() => up.stderr.includes('Ctrl-C ends it'))
  return (words: string, cwd: string) => run(words, cwd, { HOME: path('home') })
}

test('other folders - a command without a name shows the program of a neighbour, but does not change it', async () => {
  const run = await startIn('srv/shop')
  for (const words of ['scale 1', 'restart'])
    expect(await run(words, 'srv/blog')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/srv\/shop.* belongs to another folder/),
    })
  expect(await run('status', 'srv/blog')).toMatchObject({
    stdout: expect.stringContaining('2 of 2 ready'),
    stderr: expect.stringMatching(/Using the agent of .*srv\/shop/),
  })
  for (const cwd of ['srv/shop', 'srv/shop/src', 'srv', 'home'])
    expect(await run('scale 1', cwd), cwd).toMatchObject({ code: 0 })
  expect(await run('drain some-host', 'srv/blog')).toMatchObject({
    stderr: expect.stringContaining('Using the agent'),
  })
})

test('other folders - an agent in the home folder does not own the folders below it', async () => {
  const run = await startIn('home')
  expect(await run('scale 1', 'home/blog')).toMatchObject({ code: 1 })
})
