// @module-tag full

import { test } from 'vitest'
import { FIRST_SEED } from '../../../../test/support/seeds.ts'
import { CASES, checkModel } from '../support/model/check.ts'

test.for(CASES)('model of the guides - agrees on many histories of %s with %s, slots: %d', each =>
  checkModel(each, FIRST_SEED + 1, each[0] === 'endings' ? 2 : 5),
)
