// Records each file as soon as it has passed, and prints each failure at once, because the run may be stopped at any time.

import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { passesOf } from './passes.mjs'
import { tierOf } from './tiers.mjs'

const { CONCLAVE_TEST_TIER: tier, CONCLAVE_TEST_PLAN: plan } = process.env

// oxlint-disable-next-line import/no-default-export -- Vitest loads a reporter by its default export
export default class PassesReporter {
  #passes = passesOf(...JSON.parse(readFileSync(plan, 'utf8')).passes)
  #paths = new Map()

  onInit(vitest) {
    this.state = vitest.state
  }

  onTestCaseResult(test) {
    const { state, errors } = test.result()
    if (state !== 'failed') return
    for (const { stack, message } of errors) console.error(`${test.fullName}: ${stack ?? message}`)
  }

  onTestModuleEnd(module) {
    const path = relative(module.project.config.root, module.moduleId)
    const tests = [...module.children.allTests()].filter(({ tags }) => !tier || tierOf(path, tags) === tier)
    const hasPassed = module.ok() && tests.every(test => test.result().state === 'passed')
    if (
      !hasPassed ||
      module.children.size === 0 ||
      isSuspect(module.moduleId, this.state.getUnhandledErrors())
    )
      return
    this.#paths.set(module.moduleId, path)
    this.#passes.write({
      path,
      tests: tests.length,
      seconds: Math.round(module.diagnostic().duration / 1_000),
    })
  }

  /** An error can arrive after its file has passed. */
  onTestRunEnd(_modules, errors) {
    for (const [id, path] of this.#paths)
      if (isSuspect(id, errors)) this.#passes.write({ path, isRevoked: true })
  }
}

/** An unhandled error that names no file makes each file suspect. */
function isSuspect(moduleId, errors) {
  return errors.some(error => moduleId.endsWith(error?.VITEST_TEST_PATH ?? ''))
}
