// Contends for locks and elections, changes a configuration, and appends each call and each return to a journal.
// While the file in the second argument exists, this process releases nothing.
import { randomUUID } from 'node:crypto'
import { appendFileSync, existsSync } from 'node:fs'
import { hostname } from 'node:os'
// oxlint-disable-next-line no-restricted-imports -- it paces the load, and waits for no condition
import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'
import { Config, LeaderElection, Lock } from 'conclave/recipes'

const [journal, keepFile] = process.argv.slice(2)
const PAUSE_MS = 250
const TURN_STEPS = 4
const prefix = `${hostname()}/${randomUUID().slice(0, 8)}`
let calls = 0

const append = line => appendFileSync(journal, `${JSON.stringify(line)}\n`)

/** `run` gets the ID, which is also the value to write, and resolves to further fields of the return. */
async function record(call, run) {
  const id = `${prefix}/${calls++}`
  const value = ['write', 'update'].includes(call.op) ? id : undefined
  append({ id, value, ...call })
  try {
    append({ id, outcome: 'ok', ...(await run(id)) })
  } catch (error) {
    if (error.outcome === undefined) throw error
    append({ id, outcome: error.outcome, error: error.name })
  }
}

async function repeat(step) {
  for (;;) await step().then(() => sleep(PAUSE_MS * Math.random() * 2))
}

function read(zk, object, path, parse) {
  return record({ object, op: 'read' }, async () => {
    const { data } = await zk.getData(path, { level: 'linearizable' })
    return { value: parse(String(data ?? '')) }
  })
}

async function acquire(object, contend) {
  let lease
  await record({ object, op: 'acquire' }, async () => ({
    token: String((lease = await contend()).fencingToken),
  }))
  return lease
}

/** Asks the lease whether it is held, for one turn or until it ends. */
async function hold(object, lease, isHeld = () => lease.isHeld()) {
  const token = String(lease.fencingToken)
  for (let step = 0; step < TURN_STEPS || existsSync(keepFile); step++) {
    let wasHeld
    await record({ object, op: 'hold', token }, () => {
      wasHeld = isHeld()
      return { outcome: wasHeld ? 'ok' : 'not-applied' }
    })
    if (!wasHeld) return
    await sleep(PAUSE_MS)
  }
}

/** Writes without a look at the lease, and once more after its end. Only the fence can stop that write. */
async function takeTurn(zk, object, contend) {
  const lease = await acquire(object, contend)
  if (lease === undefined) return
  const write = () =>
    record({ object, op: 'write', token: String(lease.fencingToken) }, async data => {
      await zk.multi([lease.check, { op: 'setData', path: `/registers/${object}`, data }])
    })
  const turn = new AbortController()
  void (async () => {
    while (!turn.signal.aborted) await write().then(() => sleep(PAUSE_MS))
    await write()
  })()
  await hold(object, lease)
  await lease.release()
  turn.abort()
}

async function contend(zk, suffix) {
  const lock = new Lock(zk, `/locks/lock${suffix}`)
  const election = new LeaderElection(zk, `/elections/leader${suffix}`)
  const contenders = { lock: () => lock.acquire(), leader: () => election.campaign() }
  for (const [kind, contender] of Object.entries(contenders)) {
    const object = kind + suffix
    await zk.ensurePath(`/registers/${object}`)
    void repeat(() => takeTurn(zk, object, contender))
    void repeat(() => read(zk, object, `/registers/${object}`, String))
  }
}

async function configure(zk) {
  const object = 'config'
  const config = new Config(zk, object)
  await config.update(value => value ?? '')
  void repeat(() => read(zk, object, config.path, JSON.parse))
  void repeat(() => record({ object, op: 'write' }, async value => void (await config.set(value))))
  void repeat(() =>
    record({ object, op: 'update' }, async id => {
      // The journal has the old value even if this process dies before the return.
      await config.update(old => (append({ id, old }), id))
    }),
  )
}

/** The planted bug: a holder that relies on its lock after it has released the lock. */
function plantSecondHolder(zk) {
  const lock = new Lock(zk, '/locks/planted')
  void repeat(async () => {
    const lease = await acquire('planted', () => lock.acquire())
    if (lease === undefined) return
    await lease.release()
    await hold('planted', lease, () => true)
  })
}

const { zk } = await connectCluster({ outageMs: 150_000, shortLease: false })
const short = await connectCluster({ outageMs: 150_000 })
await Promise.all([contend(zk, ''), contend(short.zk, '-short'), configure(zk)])
plantSecondHolder(zk)
