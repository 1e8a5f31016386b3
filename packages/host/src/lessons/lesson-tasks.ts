import { setTimeout as delay } from 'node:timers/promises'

const TASK_MS = 150

/** The task of the lesson about distribution. It only waits, so that many nodes can run it on a small machine. */
export const rest = (_index: number): Promise<void> => delay(TASK_MS)
