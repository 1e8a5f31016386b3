import { test } from 'vitest'
import { CASES, checkModel } from '../support/model/check.ts'

test.for(CASES)('model of the guides - agrees on histories of %s with %s', ([kind, mode]) =>
  checkModel(kind, mode, 1, mode.startsWith('shelves') ? 1 : 4),
)
