// Submits jobs, and writes to the journal what the cluster has accepted and what it returns. Its argument is JSON.
// `stream`: one small job after another, until SIGTERM. `keep`: a job with large results, unread. `read`: that job's results.

import { appendFileSync } from 'node:fs'

const { library, connect, journal, mode, jobId } = JSON.parse(process.argv[2])
const { connectCluster, isTransient, nodeClock, sleep } = await import(library)

const SMALL = Array.from({ length: 20 }, (_, index) => ({ text: `${index},`, times: 1 }))
/** Results of 400 KB stay on the disks of the nodes. */
const LARGE = Array.from({ length: 8 }, (_, index) => ({ text: `${index},`, times: 200_000 }))

const write = entry => appendFileSync(journal, `${JSON.stringify(entry)}\n`)
const cluster = await untilServed(() => connectCluster({ connect }))

/** The servers can be away for longer than a call waits. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!isTransient(error) && !isTransient(error.cause) && error.code !== 'TIMEOUT') throw error
    }
    await sleep(nodeClock, 100)
  }
}

async function submit(id, inputs) {
  const job = await untilServed(() => cluster.submit('repeat', inputs, { jobId: id, attempts: 1_000 }))
  write({ type: 'submitted', job: id, tasks: inputs.length })
  return job
}

async function read(job, inputs) {
  try {
    for await (const { index, value } of job.results()) {
      const { text, times } = inputs[index]
      write({ type: 'result', job: job.id, index, isRight: value === text.repeat(times) })
    }
  } catch (error) {
    write({ type: 'unreadable', job: job.id, reason: error.message })
  }
  await untilServed(() => job.remove())
}

if (mode === 'stream') {
  let isOver = false
  process.once('SIGTERM', () => (isOver = true))
  for (let number = 1; !isOver; number++) {
    await read(await submit(`small-${number}`, SMALL), SMALL)
    await sleep(nodeClock, 200)
  }
} else if (mode === 'keep') {
  const job = await submit(jobId, LARGE)
  while ((await untilServed(() => job.record())).state !== 'finished') await sleep(nodeClock, 50)
} else {
  await read(await untilServed(() => cluster.job(jobId)), LARGE)
}
await cluster.close()
