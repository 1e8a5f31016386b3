// A replica of the service in `Fleet`. Files in the folder `FAULTS` switch its faults on, and it appends its events to `JOURNAL`.

import { appendFileSync, existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { basename } from 'node:path'
// oxlint-disable-next-line no-restricted-imports -- the delays are faults of the program
import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'

/** The time that the news of a failed check may take, until the port, the registry and the election have acted. */
const NOTICE_MS = 500
/** Three quarters of the default trial. */
const LATE_MS = 1_500
const CRASH_MS = 12_000

const { FAULTS, GREETING, JOURNAL, PORT } = process.env
const replica = `${hostname()}:${process.pid}`
const release = basename(process.cwd())
const scopes = ['all', replica, release, `${hostname()}:${release}`]
const has = fault => scopes.some(scope => existsSync(`${FAULTS}/${fault}-${scope}`))
const note = (event, details) =>
  appendFileSync(JOURNAL, `${JSON.stringify({ event, replica, release, atMs: Date.now(), ...details })}\n`)
let failedAtMs = []

function fail() {
  note('fails')
  throw new Error('this release is broken')
}

note('starts', { greeting: GREETING })
if (has('exit')) fail()
if (has('hang')) await sleep(2 ** 30)
if (has('crash')) void sleep(CRASH_MS).then(fail)

const cluster = await connectCluster({ closeOnSignal: true })
const shop = cluster.service('shop')
const relay = async response => [response.status, await response.text()]
const query = () => [has('database') ? 500 : 200, replica]
const mail = cluster.queue('mail')
const RETRIES = { attempts: 40, backoff: { delayMs: 500, maxDelayMs: 500 } }
/** A task must still have attempts left after a rollback, and 40 attempts last only 15 s. */
const PATIENT_RETRIES = { ...RETRIES, attempts: 1_000 }
let requests = 0
const routes = {
  '/page': () => [200, replica],
  '/plain': () => [has('bug') ? 500 : 200, replica],
  '/data': query,
  '/peer-plain': () => shop.fetch('/plain', { method: 'POST' }).then(relay),
  '/peer-data': () => shop.fetch('/data', { method: 'POST' }).then(relay),
  '/leader': () => shop.fetchLeader('/write', { method: 'POST' }).then(relay),
  '/write': () => shop.asLeader(() => (has('asLeader') ? [500, replica] : query())),
  '/task': async () => [200, await (await mail.add('send', {}, PATIENT_RETRIES)).result()],
  '/bad-task': async () => [200, (await mail.add('send', { isBad: true }, RETRIES)).id],
}

function check() {
  if (has('database')) failedAtMs.push(performance.now())
  else failedAtMs = []
  return query()
}

async function serve(path) {
  if (has('routes') || (has('flaky') && ++requests % 20 === 0)) return [500, replica]
  const failedChecks = failedAtMs.filter(atMs => performance.now() - atMs >= NOTICE_MS).length
  const arrival = has('database') && { path, failedChecks }
  const answer = await routes[path]()
  if (arrival) note('servedWithoutDatabase', arrival)
  return answer
}

async function respond(url, response) {
  try {
    const [status, body] = url === '/health' ? check() : await serve(url)
    response.writeHead(status).end(body)
  } catch (error) {
    response.writeHead(error.statusCode ?? 500, error.headers).end(`${error.code}: ${error.message}`)
  }
}

async function lead() {
  note('leads')
  if (has('lead')) fail()
  if (has('lateLead')) await sleep(LATE_MS).then(fail)
}

const server = createServer(({ url }, response) => void respond(url, response))
if (has('worker')) await mail.work({ send: ({ isBad }) => (isBad || has('task') ? fail() : release) })
await shop.register(server.listen(Number(PORT)))
await shop.lead(lead)
