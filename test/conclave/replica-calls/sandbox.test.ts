import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../../architecture/repository.ts'
import { Stage } from '../../support/stage.ts'

// `test/install/modules.test.ts` runs the same suite with Jest.
test("service calls - work in Vitest's vmThreads", { tags: ['ci'] }, async () => {
  await using stage = new Stage()
  copyFileSync(new URL('./sandbox-suite.mjs', import.meta.url), stage.path('shop.test.js'))
  stage.write('vitest.config.js', 'export default { test: { server: { deps: { external: [/packages/] } } } }')
  const vitest = [process.execPath, join(root, 'node_modules/vitest/vitest.mjs'), 'run']
  const flags = ['--pool=vmThreads', '--globals', '--reporter=json']
  const run = stage.spawn([...vitest, ...flags])
  await run.ended
  expect(JSON.parse(run.stdout), run.stdout).toMatchObject({ numPassedTests: 3, numFailedTests: 0 })
})
