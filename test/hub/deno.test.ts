import { TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { program } from '../support/programs.ts'
import { hubScene } from './support/scene.ts'

const LIBRARY = new URL('../../packages/conclave/dist/index.js', import.meta.url)
const APPLICATION = `
  const { connectCluster } = await import('${LIBRARY.href}')
  const cluster = await connectCluster()
  const queue = cluster.queue('numbers')
  await queue.work({ next: n => n + 1 })
  console.log(await (await queue.add('next', 1)).result())
  await cluster.close()`

async function runDeno(url: string) {
  const env = { CONCLAVE_CONNECT: url, DENO_NO_UPDATE_CHECK: '1', NO_COLOR: '1' }
  const deno = new TestProcess(program('deno'), ['eval', '--no-remote', '--no-lock', APPLICATION], { env })
  await deno.ended
  return deno.stdout + deno.stderr
}

test('hub - Deno adds and works, but only with the pinned key', { tags: ['deno'] }, async () => {
  await using scene = await hubScene()
  await using other = await hubScene()
  expect(await runDeno(scene.url)).toBe('2\n')
  const astray = Object.assign(new URL(scene.url), { port: new URL(other.url).port })
  expect(await runDeno(astray.href)).toMatch(/another key/)
})
