// Runs in each worker of Vitest. It selects the tests of one tier, and provides what they need.

import { readFileSync } from 'node:fs'
import { inject, TestRunner } from 'vitest'
import { missingNeedsOf, provideNeeds } from '../needs.mjs'
import { problemOf, tierOf } from './tiers.mjs'

const { CONCLAVE_TEST_TIER: selectedTier } = process.env

export default class Runner extends TestRunner {
  importFile(path, source) {
    return super.importFile(inject('bundles')?.[path] ?? path, source)
  }

  /** Vitest calls this while it collects a test. */
  extendTaskContext(context) {
    const { task } = context
    const tier = tierOf(task.file.name, task.tags)
    const isSelected = selectedTier === undefined || selectedTier === tier
    if (!isSelected || missingNeedsOf(task.tags).length > 0) task.mode = 'skip'
    return super.extendTaskContext(context)
  }

  /** A download or a build here uses none of a test's timeout. */
  async onBeforeRunFiles(files) {
    for (const file of files) {
      const tests = testsIn(file)
      try {
        checkTiers(file, tests)
        await provideNeeds(tests.flatMap(({ mode, tags }) => (mode === 'run' ? tags : [])))
      } catch ({ name, message, stack }) {
        file.result = { state: 'fail', errors: [{ name, message, stack }] }
      }
    }
  }
}

function checkTiers({ name: path, filepath }, tests) {
  const text = readFileSync(filepath, 'utf8')
  for (const { name, tags } of tests) {
    const problem = problemOf({ path, text }, tags)
    if (problem !== undefined) throw new Error(`The test "${name}" ${problem}.`)
  }
}

function testsIn({ tasks }) {
  return tasks.flatMap(task => (task.type === 'test' ? [task] : testsIn(task)))
}
