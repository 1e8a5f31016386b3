// @module-tag quick

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ratioChart, ratiosIn } from '../../bench/chart/ratio-chart.ts'
import { root } from './examples.ts'

const read = path => readFileSync(root + path, 'utf8')

test('performance - the chart shows the table; `npm run bench -- chart` redraws it', () => {
  expect(read('docs/images/peer-ratios.svg')).toBe(ratioChart(ratiosIn(read('docs/performance.md'))))
})

test('performance - the chart reads links and bold ratios, and names a row without a ratio', () => {
  const table = ratio => `| a | b | c | d |\n| - | - | - | - |\n| [Adds](#adds) | p99 | Peer | ${ratio} |\n`
  expect(ratiosIn(table('**0.5**'))).toEqual([{ workload: 'Adds', metric: 'p99', peer: 'Peer', ratio: 0.5 }])
  expect(() => ratiosIn(table('twice'))).toThrow(/no ratio.*twice/)
})
