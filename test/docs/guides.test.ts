import { test } from 'vitest'
import { describeGuide, followTesting, WITH_WORKERS } from './worker-guides.ts'

for (const [document, { isRemoved }] of Object.entries(WITH_WORKERS)) if (!isRemoved) describeGuide(document)

test('docs - the test in the guide to testing passes', () => followTesting())
