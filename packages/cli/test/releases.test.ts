import { expect, test } from 'vitest'
import { describeReleases, releasesOf } from '../src/diagnosis/releases.ts'

test.each([
  [[], []],
  [['0.4.0', '0.4.0'], ['version  0.4.0']],
  [[undefined], ['version  unknown']],
  [[undefined, '0.4.0', undefined], ['version  0.4.0 on n1; unknown on n0, n2']],
])('status - describes the versions %j', (versions, lines) => {
  const reports = versions.map((version, index) => ({ nodeId: `n${index}`, version }))
  expect(describeReleases(releasesOf(reports))).toEqual(lines)
})
