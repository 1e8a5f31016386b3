import { eventually } from '@conclave/testing'
import { test } from 'vitest'
import { WITHDRAWN_RIGHTS } from '../../packages/discovery/test/support/withdrawn-rights.ts'
import { describeEachEngine, LONG_SESSION } from '../support/engines.ts'

describeEachEngine('withdrawn rights', fixture => {
  test('recipes - recover from dropped events, or report the refusal', async () => {
    await Promise.all(
      Object.entries(WITHDRAWN_RIGHTS).map(async ([what, story]) =>
        story(await fixture.connect(LONG_SESSION), condition =>
          eventually(condition, { what, everyMs: 100 }),
        ),
      ),
    )
  })
})
