import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { inMemoryServer, testCertificates, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../../architecture/repository.ts'
import { seeds } from '../../support/seeds.ts'
import { RUNTIMES } from './runtimes.ts'

const RULES = 'follow the rules of fetch and of retries'
const RUNS = [
  { file: 'calls', title: `calls - ${RULES}`, env: { TRANSPORT: 'fetch' } },
  { file: 'calls', title: `calls on node:http - ${RULES}`, env: { TRANSPORT: 'http' } },
  {
    file: 'differential',
    title: 'calls on node:http - equal fetch',
    env: { SEEDS: seeds(300, [67_943]).join() },
  },
  { file: 'transport', title: 'calls on node:http - look after their connections' },
  {
    file: 'libraries',
    title: 'calls on node:http - work with frameworks and tracers',
    needs: ['frameworks', 'opentelemetry-http'],
  },
  { file: 'http2', title: 'http2 - end at a shutdown' },
]

for (const { name, tags, node } of RUNTIMES) {
  for (const { file, title, env: own, needs = [] } of RUNS) {
    const isFull = name === 'Node.js 24' || needs.length > 0
    const options = { tags: [...(isFull ? [] : ['ci']), ...tags, ...needs], timeout: 120_000 }
    test(`service ${title}, on ${name}`, options, async () => {
      await using server = await inMemoryServer()
      const path = fileURLToPath(new URL(`./${file}-cases.mjs`, import.meta.url))
      const env = {
        CONCLAVE_CONNECT: server.connectString,
        CERTIFICATE: JSON.stringify(testCertificates().server),
        AUTHORITY_FILE: join(root, 'packages/testing/certificates/authority.crt'),
        ...own,
      }
      const cases = new TestProcess(node, ['--expose-gc', '--test-reporter=spec', path], { env })
      onTestFinished(async () => void (await cases.kill()))
      expect((await cases.ended).code, cases.stdout + cases.stderr).toBe(0)
      expect(cases.stdout).toMatch(/pass [1-9]/)
    })
  }
}
