import { expect, test } from 'vitest'
import type { BacklogSpec } from '../../../src/dispatch/backlog.ts'
import { MAX_SERVED_NAMES, wakesFor } from '../../../src/fleet/control/served-work.ts'

const MAILER = { queues: ['mails'], tasks: ['send'] }
const TEXTER = { queues: ['sms'], tasks: ['*'] }
const MODULE = { queues: [], tasks: ['tasks.js#resize'] }
const NAMED = [MAILER, TEXTER, MODULE]

test.each([
  [{ queue: 'mails', task: 'new' }, [MAILER]],
  [{ queue: 'sms', task: 'send' }, [TEXTER]],
  [{ queue: 'other', task: 'send' }, [undefined]],
  [{ queue: 'other', task: 'other' }, [undefined]],
  [{ queue: 'other', task: 'resize' }, [undefined, MODULE]],
  [{ task: 'send' }, [undefined, MAILER]],
  [{ task: 'sms#any' }, [undefined, TEXTER]],
  [{ task: 'send', handlerQueue: 'sms' }, [TEXTER]],
])('served work - %j wakes only the programs that may run it', (spec, woken) => {
  expect([undefined, ...NAMED].filter(own => wakesFor(spec as BacklogSpec, own, NAMED))).toEqual(woken)
})

test('served work - a full list matches all work', () => {
  const wakes = (length: number): boolean =>
    wakesFor({ queue: 'q', task: 't' } as BacklogSpec, { queues: Array(length).fill('r'), tasks: [] }, [])
  expect([MAX_SERVED_NAMES - 1, MAX_SERVED_NAMES].map(wakes)).toEqual([false, true])
})
