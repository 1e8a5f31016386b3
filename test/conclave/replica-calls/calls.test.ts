import { fileURLToPath } from 'node:url'
import { inMemoryServer, testCertificates, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { RUNTIMES } from './runtimes.ts'

const FILES = { calls: 'follow the rules of fetch and of retries', http2: 'end at a shutdown' }

for (const { name, tags, node } of RUNTIMES) {
  for (const [file, behaviour] of Object.entries(FILES)) {
    const options = { tags: name === 'Node.js 26' ? tags : ['ci', ...tags], timeout: 120_000 }
    test(`service ${file} - ${behaviour}, on ${name}`, options, async () => {
      await using server = await inMemoryServer()
      const path = fileURLToPath(new URL(`./${file}-cases.mjs`, import.meta.url))
      const env = {
        CONCLAVE_CONNECT: server.connectString,
        CERTIFICATE: JSON.stringify(testCertificates().server),
      }
      const cases = new TestProcess(node, ['--test-reporter=spec', path], { env })
      onTestFinished(async () => void (await cases.kill()))
      expect((await cases.ended).code, cases.stdout + cases.stderr).toBe(0)
      expect(cases.stdout).toMatch(/pass [1-9]/)
    })
  }
}
