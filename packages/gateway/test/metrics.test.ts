import { expect, test } from 'vitest'
import type { ClusterView, Figures } from '../src/contract/view.ts'
import { clusterMetrics } from '../src/metrics/cluster-metrics.ts'
import { formatMetrics } from '../src/metrics/exposition.ts'
import { job, node } from './support/views.ts'

function linesOf(view: Partial<ClusterView>): string[] {
  const metrics = clusterMetrics({ nodes: [], jobs: [], ...view } as ClusterView, { nodes: {} } as Figures)
  return formatMetrics(metrics)
    .split('\n')
    .filter(line => line.startsWith('conclave_'))
}

const delayed = (length: number, task = (_i: number) => 'mail') =>
  Array.from({ length }, (_, i) => job(`j${i}`, { phase: 'delayed', task: task(i) }))

test('metrics - 2,200 delayed jobs are counted, and leave a running job its series', () => {
  const lines = linesOf({ jobs: [...delayed(2_200), job('old', { recorded: 1 })] })
  expect(lines.length).toBeLessThan(200)
  expect(lines).toContain('conclave_jobs{task="mail",phase="delayed"} 2200')
  expect(lines).toContain('conclave_jobs_open_tasks{task="mail"} 8800')
  expect(lines).toContain('conclave_job_recorded{job="old",job_id="old",task="resize"} 1')
})

test('metrics - further names of tasks add no lines', () => {
  const [some, many] = [100, 2_200].map(length => linesOf({ jobs: delayed(length, i => `task${i}`) }))
  expect(many).toHaveLength(some!.length)
  expect(many).toContain('conclave_jobs{task="(others)",phase="delayed"} 2150')
})

test('metrics - a stand-in leads, and a dead leader does not', () => {
  const lines = linesOf({
    nodes: [node('a', { role: 'leader', state: 'dead' }), node('b', { isStandIn: true })],
  })
  expect(lines).toEqual(
    expect.arrayContaining(['conclave_leader{node="a"} 0', 'conclave_leader{node="b"} 1']),
  )
})

test('metrics - the store is up or down for each node that has one, and has contents', () => {
  const store = {
    contents: { tasks: 5, outcomes: 6, objects: 2, bytes: 900 },
    problems: [{ nodeId: 'b', refusesToLead: false, reason: 'why' }],
  } as const
  const requests = { store: { requests: 1, failures: 0, oldestRequestMs: 0 } }
  const figures = { nodes: { a: requests, b: requests, c: {} } } as unknown as Figures
  const text = formatMetrics(
    clusterMetrics({ nodes: [], jobs: [], store } as unknown as ClusterView, figures),
  )
  expect(text.match(/^conclave_store_(up|tasks|outcomes|objects|bytes)\b.*/gm)).toEqual([
    'conclave_store_up{node="a"} 1',
    'conclave_store_up{node="b"} 0',
    'conclave_store_tasks 5',
    'conclave_store_outcomes 6',
    'conclave_store_objects 2',
    'conclave_store_bytes 900',
  ])
})

test('metrics - the buckets of a histogram are cumulative', () => {
  const histogram = { bounds: [0.1, 1], counts: [2, 0, 3], sum: 30.1 }
  expect(
    formatMetrics([
      { name: 'wait', help: 'Waits.', type: 'histogram', samples: [[{ queue: 'a"b' }, histogram]] },
    ]),
  ).toBe(`# HELP wait Waits.
# TYPE wait histogram
wait_bucket{queue="a\\"b",le="0.1"} 2
wait_bucket{queue="a\\"b",le="1"} 2
wait_bucket{queue="a\\"b",le="+Inf"} 5
wait_sum{queue="a\\"b"} 30.1
wait_count{queue="a\\"b"} 5
`)
})
