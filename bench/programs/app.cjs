// A web server without a signal handler. `/slow` takes 200 ms, `/page` computes for 1 ms and returns 10 kB, and SIGUSR2 blocks
// the event loop for good.

const PAGE = 'x'.repeat(10_000)

/** Counts CPU time, because the replicas share their cores. */
function compute(microseconds) {
  const start = process.cpuUsage()
  for (let used = 0; used < microseconds;) {
    const { user, system } = process.cpuUsage(start)
    used = user + system
  }
}

require('node:http')
  .createServer(({ url }, response) => {
    const answer = () => response.end(String(process.pid))
    if (url === '/slow') setTimeout(answer, 200)
    else if (url === '/page') {
      compute(1_000)
      response.setHeader('Content-Type', 'text/html').setHeader('Cache-Control', 'no-store').end(PAGE)
    } else answer()
  })
  .listen(process.env.PORT, '127.0.0.1')

process.on('SIGUSR2', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))
