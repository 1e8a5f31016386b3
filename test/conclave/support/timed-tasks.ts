import type { TaskContext } from 'conclave'

export function echo<T>(input: T): T {
  return input
}

/** Succeeds in the attempt with this number. */
export function flaky(needed: number, { attempt }: TaskContext): number {
  if (attempt < needed) throw new Error(`attempt ${attempt} is too early`)
  return attempt
}

export function hang(_: unknown, { signal }: TaskContext): Promise<void> {
  return new Promise(resolve => signal.addEventListener('abort', () => resolve()))
}

const DAY = 86_400_000

export async function nap(input: number, { sleep }: TaskContext): Promise<number> {
  await sleep('nap', DAY)
  return input
}

/** Takes a day for its child, up to two days for the event, and a last day. */
export async function flow(_: unknown, { step, spawn, sleep, waitFor }: TaskContext): Promise<unknown[]> {
  const first = await step('first', () => 'one')
  const child = await spawn('child', 'nap', 2)
  const approval = await waitFor('approved', { timeoutMs: 2 * DAY }).catch((error: Error) => error.name)
  await sleep('embargo', DAY)
  return [first, child, approval]
}

export async function mapThenSleep(task: string, { map, sleep }: TaskContext): Promise<number> {
  const job = await map('all', task, Array.from({ length: 300 }).keys())
  await sleep('rest', DAY)
  return job.taskCount
}

export const delegate = (task: string, { spawn }: TaskContext) => spawn('child', task, 1)
