// A preload that makes Node.js name the system in AS_SYSTEM, and hides `/proc` from it.

const fs = require('node:fs')

// Modules that have loaded keep their idea of paths and processes.
require('node:child_process')
Object.defineProperty(process, 'platform', { value: process.env.AS_SYSTEM })
for (const name of ['readFileSync', 'readlinkSync', 'readdirSync']) {
  const read = fs[name]
  fs[name] = (path, ...rest) => read(String(path).startsWith('/proc') ? `/no${path}` : path, ...rest)
}
require('node:module').syncBuiltinESMExports()
