// The gauge measures the whole process. Unit tests share a process, where the garbage of other files would distort the baseline.
// @module-tag ci

import { MemoryGauge } from '@conclave/core'
import { expect, test } from 'vitest'

const MIB = 1 << 20

test.each([ArrayBuffer, SharedArrayBuffer])(
  'memory - the gauge counts a buffer of %o only while it lives',
  Kind => {
    const gauge = new MemoryGauge(() => {})
    gauge.close()
    const measure = () => (gauge.collect(), gauge.read().allocatedBytes / MIB)
    const before = measure()
    const held = Array.from({ length: 100 }, () => new Kind(MIB))
    expect(measure() - before).toBeGreaterThan(80)
    held.length = 0
    expect(measure() - before).toBeLessThan(20)
  },
)
