import { expect, test } from 'vitest'
import type { EventsAnswer, EventsQuestion, TaskEvent } from '../../src/base/tasks/task-event.ts'
import { RecentLogs } from '../../src/run/recent-logs.ts'

const event = (index: number): TaskEvent => ({
  type: 'log',
  text: String(index),
  index,
  attempt: 1,
  workerId: 'w',
  atMs: 0,
})

/** An observer of job `j`, and the answers that it has got. */
function observe(journal: RecentLogs): {
  answers: EventsAnswer[]
  ask: (question?: Partial<EventsQuestion>) => void
} {
  const answers: EventsAnswer[] = []
  const server = journal.accept(message => answers.push(message as EventsAnswer))
  return {
    answers,
    ask: question => {
      const { journal: id, next } = answers.at(-1) ?? { journal: '', next: 0 }
      server.onMessage({ jobId: 'j', journal: id, after: next, wait: true, ...question }, [])
    },
  }
}

test('journal - an observer gets each event once, at once or when it happens', () => {
  const journal = new RecentLogs('w', 'process 1')
  journal.add('j', [event(0), event(1)])
  const { answers, ask } = observe(journal)
  ask()
  ask()
  expect(answers.length).toBe(1)
  journal.add('other', [event(7)])
  journal.add('j', [event(2)])
  ask({ wait: false })
  expect(answers.map(({ events }) => events)).toEqual([[event(0), event(1)], [event(2)], []])
})

test('journal - says how many events a slow observer has missed', () => {
  const journal = new RecentLogs('w', 'process 1')
  const { answers, ask } = observe(journal)
  for (let i = 0; i < 1_500; i++) journal.add('j', [event(i)])
  for (let i = 0; i < 5; i++) ask()
  const events = answers.flatMap(answer => answer.events)
  expect(events[0]).toEqual({ type: 'dropped', count: 500, workerId: 'w' })
  expect(events.slice(1)).toEqual(Array.from({ length: 1_000 }, (_, i) => event(500 + i)))
})

test('journal - a new process begins from the start', () => {
  const journal = new RecentLogs('w', 'process 2')
  journal.add('j', [event(0)])
  const { answers, ask } = observe(journal)
  ask({ journal: 'process 1', after: 1_000 })
  expect(answers[0]!.events).toEqual([event(0)])
})

test('task journal - queued tasks have a bounded room of their own', () => {
  const journal = new RecentLogs('w', 'id')
  journal.add('j', [event(0)])
  for (let task = 0; task <= 100; task++)
    for (let index = 0; index < 150; index++) journal.add(`task/${task}`, [event(index)])
  const eventsOf = (jobId: string): readonly TaskEvent[] => {
    const { answers, ask } = observe(journal)
    ask({ jobId, wait: false })
    return answers[0]!.events
  }
  expect(eventsOf('j')).toEqual([event(0)])
  expect(eventsOf('task/0')).toEqual([])
  expect(eventsOf('task/1').slice(0, 2)).toEqual([{ type: 'dropped', count: 50, workerId: 'w' }, event(50)])
})
