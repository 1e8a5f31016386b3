// A server loads this file first, also in its threads. It then dies in the middle of its first large write.
const fs = require('node:fs')

const LARGE_BYTES = 100_000
const { writeSync } = fs

fs.writeSync = (descriptor, bytes, offset, length, position) => {
  if (length < LARGE_BYTES) return writeSync(descriptor, bytes, offset, length, position)
  writeSync(descriptor, bytes, offset, length >> 1, position)
  process.kill(process.pid, 'SIGKILL')
}
require('node:module').syncBuiltinESMExports()
