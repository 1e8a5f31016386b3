import { execFile } from 'node:child_process'
import { Agent, request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { providedProgram } from './provided-program.ts'

const TIMEOUT_MS = 5_000
const WRK_HEADERS = [
  'User-Agent: wrk',
  'Accept: */*',
  'Accept-Encoding: gzip, br',
  `Cookie: session=${'0'.repeat(32)}`,
]

export interface Answer {
  readonly method: string
  readonly sentAtMs: number
  /** 0 after a timeout or a broken connection. */
  readonly status: number
  readonly body: string
}

export function send(port: number, agent: Agent | false, path = '/', method = 'GET'): Promise<Answer> {
  const sentAtMs = performance.now()
  return new Promise(resolve => {
    let body = ''
    const end = (status: number): void => resolve({ method, sentAtMs, status, body })
    const sent = request({ host: '127.0.0.1', port, agent, path, method, timeout: TIMEOUT_MS }, response => {
      response.on('data', chunk => (body += String(chunk)))
      response.on('end', () => end(response.statusCode!)).on('error', () => end(0))
    })
    sent
      .on('timeout', () => sent.destroy())
      .on('error', () => end(0))
      .end()
  })
}

/** Sends slow requests at a steady rate, GET and POST in turns, from before `action` until after it. Returns those that fail. */
export async function failuresDuring(
  port: number,
  action: () => unknown,
  perSecond: number = 50,
): Promise<Answer[]> {
  const agent = new Agent({ keepAlive: true })
  const answers: Promise<Answer>[] = []
  const timer = setInterval(
    () => answers.push(send(port, agent, '/slow', answers.length % 2 === 0 ? 'GET' : 'POST')),
    1_000 / perSecond,
  )
  try {
    await sleep(1_000)
    await action()
    await sleep(2_000)
  } finally {
    clearInterval(timer)
  }
  const all = await Promise.all(answers)
  agent.destroy()
  return all.filter(({ status }) => status !== 200)
}

/** Keeps 32 connections busy with wrk. A Node.js client would use as much CPU time as the proxy. Rejects if a request fails. */
export async function runWrk(
  port: number,
  path: string,
  seconds: number,
  flags: readonly string[] = [],
): Promise<{ requests: number; perSecond: number }> {
  const { stdout } = await promisify(execFile)(providedProgram('wrk'), [
    ...`--threads 1 --connections 32 --timeout ${TIMEOUT_MS / 1_000}s --duration ${Math.ceil(seconds)}s`.split(
      ' ',
    ),
    ...flags,
    ...WRK_HEADERS.flatMap(header => ['--header', header]),
    `http://127.0.0.1:${port}${path}`,
  ])
  const requests = Number(/(\d+) requests in/.exec(stdout)?.[1])
  if (!(requests > 0) || /Non-2xx|Socket errors/.test(stdout))
    throw new Error(`requests have failed:\n${stdout}`)
  return { requests, perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)![1]) }
}

/** Keeps each connection busy. Returns the number of answers for each status. */
export async function saturate(
  port: number,
  path: string,
  connections: number,
  seconds: number,
): Promise<Record<number, number>> {
  const agent = new Agent({ keepAlive: true, maxFreeSockets: connections })
  const counts: Record<number, number> = {}
  const endMs = performance.now() + 1_000 * seconds
  const client = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const { status } = await send(port, agent, path)
      counts[status] = (counts[status] ?? 0) + 1
    }
  }
  await Promise.all(Array.from({ length: connections }, client))
  agent.destroy()
  return counts
}
