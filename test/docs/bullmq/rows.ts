import { EVENT_ROWS } from './event-rows.ts'
import { OPTION_ROWS } from './option-rows.ts'
import { QUEUE_ROWS } from './queue-rows.ts'
import { REMOVAL_ROWS } from './removal-rows.ts'
import { WORKER_ROWS } from './worker-rows.ts'

export const ROWS = { ...WORKER_ROWS, ...OPTION_ROWS, ...QUEUE_ROWS, ...REMOVAL_ROWS, ...EVENT_ROWS }
