// A web server without a signal handler. `/slow` takes 200 ms, and SIGUSR2 blocks the event loop for good.

require('node:http')
  .createServer(({ url }, response) => {
    const answer = () => response.end(String(process.pid))
    if (url === '/slow') setTimeout(answer, 200)
    else answer()
  })
  .listen(process.env.PORT, '127.0.0.1')

process.on('SIGUSR2', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))
