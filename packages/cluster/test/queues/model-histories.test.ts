// @module-tag full

import { test } from 'vitest'
import { CASES, checkModel } from '../support/model/check.ts'

test.for(CASES)('model of the guides - agrees on many histories of %s with %s, slots: %d', each =>
  checkModel(each, 2, each[0] === 'endings' ? 2 : 5),
)
