import { test } from 'vitest'
import { describeGuide, followTesting, WITH_WORKERS } from './worker-guides.ts'

for (const document of Object.keys(WITH_WORKERS)) describeGuide(document)

test('docs - the test in the guide to testing passes', () => followTesting())
