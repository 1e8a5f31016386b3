// A setup file for vitest. Runs each unit test with many mutants in one process, because a start takes longer than most tests.
// The journal lets a new process go on after a mutant has hung or crashed this one.

import { appendFileSync, readFileSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { Worker } from 'node:worker_threads'
import { beforeEach, TestRunner } from 'vitest'
import { search } from './search.mjs'

const { CONCLAVE_MUTANT_PLAN, CONCLAVE_JOURNAL } = process.env
/** For each test: the mutants that it covers, and its CPU time without them. */
const plan = JSON.parse(readFileSync(CONCLAVE_MUTANT_PLAN, 'utf8'))
const journal = new Map(readFileSync(CONCLAVE_JOURNAL, 'utf8').split('\n').slice(0, -1).map(JSON.parse))
/** The CPU time at which the process ends. A thread watches it, because a mutant may block the event loop. */
const deadlineMs = (globalThis.deadlineMs ??= startWatchdog())

beforeEach(async ({ task, skip }) => {
  const test = process.env.CONCLAVE_TEST
  if (plan[test] === undefined || journal.has(test)) skip()
  const { ids, cpuMs } = plan[test]
  const fails = async (group, round = 1) => {
    const key = `${test}\t${group.join()}\t${round}`
    if (typeof journal.get(key) !== 'boolean') {
      // A group that is only slow costs further runs. A single mutant would count as found, so it gets more time.
      const limitMs = group.length <= 1 ? 1_000 + 4 * cpuMs : 200 + 2 * cpuMs
      note(key, true)
      note(key, await failsWith(group, TestRunner.getTestFn(task), limitMs))
    }
    return journal.get(key)
  }
  const open = ids.filter(id => !journal.has(id))
  for await (const id of search(open, fails)) {
    // The test must pass without the mutant, and then fail again. So a busy machine finds no mutant.
    if (await fails([], id)) {
      // A failed run may have left a global variable changed, so a new process gets one more try.
      if (!journal.has(`${test}\trestart`)) {
        note(`${test}\trestart`, true)
        process.kill(process.ppid, 'SIGKILL')
        process.kill(process.pid, 'SIGKILL')
      }
      if (await fails([], `${id} again`)) break
    }
    if (await fails([id], 2)) note(id, test)
  }
  note(test, true)
  skip()
}, 0)

function note(key, value) {
  journal.set(key, value)
  appendFileSync(CONCLAVE_JOURNAL, `${JSON.stringify([key, value])}\n`)
}

async function failsWith(group, run, limitMs) {
  let [hasFailed, isOver, calls] = [false, false, 0]
  const fail = () => void (hasFailed = true)
  process.on('unhandledRejection', fail).on('uncaughtException', fail)
  const untilMs = usedMs() + limitMs
  deadlineMs[0] = untilMs + 5_000
  const active = new Set(group)
  // Each switch of a mutant and each loop calls this, so it ends endless loops, and what is left of a failed run.
  const has = id => {
    isOver ||= ++calls % 1_000 === 0 && usedMs() > untilMs
    if (isOver) throw new Error('the run is over')
    return active.has(id)
  }
  globalThis.mutants.active = { has }
  const running = Promise.resolve().then(run).catch(fail)
  if (!(await ends(running, limitMs)) || isOver) fail()
  isOver = true
  if (hasFailed) await ends(running.then(settle), Infinity)
  globalThis.mutants.active = new Set()
  process.off('unhandledRejection', fail).off('uncaughtException', fail)
  deadlineMs[0] = Infinity
  return hasFailed
}

/** The limit is CPU time, which does not depend on other processes. In virtual time, an idle test waits for ever. */
function ends(promise, limitMs) {
  const untilMs = usedMs() + limitMs
  let [last, timer] = [performance.eventLoopUtilization()]
  const hangs = new Promise(resolve => {
    timer = setInterval(() => {
      if (usedMs() > untilMs || performance.eventLoopUtilization(last).utilization < 0.02) resolve(false)
      last = performance.eventLoopUtilization()
    }, 500)
  })
  return Promise.race([promise.then(() => true), hangs]).finally(() => clearInterval(timer))
}

async function settle() {
  for (let turns = 0; turns < 200; turns++) await new Promise(setImmediate)
}

function usedMs() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

function startWatchdog() {
  const workerData = new Float64Array(new SharedArrayBuffer(8)).fill(Infinity)
  const watch = `setInterval(() => {
    const { user, system } = process.cpuUsage()
    if ((user + system) / 1000 > require('node:worker_threads').workerData[0]) process.kill(process.ppid, 'SIGKILL')
  }, 250)`
  new Worker(watch, { eval: true, workerData, execArgv: [] }).unref()
  return workerData
}
