// Vitest's runner, which also gives the tag `slow` to the tests of `slow-tests.mjs`.

import { TestRunner } from 'vitest'
import { isSlow } from './slow-tests.mjs'

export default class extends TestRunner {
  extendTaskContext(context) {
    const { task } = context
    if (isSlow(task.file.name, task.name)) task.tags = [...(task.tags ?? []), 'slow']
    return super.extendTaskContext(context)
  }
}
