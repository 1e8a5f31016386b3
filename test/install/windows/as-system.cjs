// A preload that makes Node.js name the system in AS_SYSTEM, and hides `/proc` from it. It imitates the SIGTERM of Windows and the file locks of macOS.

const fs = require('node:fs')

// Modules that have loaded keep their idea of paths and processes.
const { spawnSync } = require('node:child_process')
Object.defineProperty(process, 'platform', { value: process.env.AS_SYSTEM })
for (const name of ['readFileSync', 'readlinkSync', 'readdirSync']) {
  const read = fs[name]
  fs[name] = (path, ...rest) => read(String(path).startsWith('/proc') ? `/no${path}` : path, ...rest)
}
if (process.platform === 'win32') {
  const kill = process.kill.bind(process)
  process.kill = (pid, signal) => kill(pid, signal === 0 ? 0 : 'SIGKILL')
}
if (process.platform === 'darwin') {
  // The values of sys/fcntl.h.
  const [O_SHLOCK, O_EXLOCK] = [0x10, 0x20]
  const open = fs.openSync
  fs.openSync = (path, flags, mode) => {
    if (typeof flags !== 'number' || (flags & (O_SHLOCK | O_EXLOCK)) === 0) return open(path, flags, mode)
    const descriptor = open(path, flags & ~(O_SHLOCK | O_EXLOCK), mode)
    const args = [flags & O_EXLOCK ? '-x' : '-s', ...(flags & fs.constants.O_NONBLOCK ? ['-n'] : []), '0']
    if (spawnSync('flock', args, { stdio: [descriptor] }).status === 0) return descriptor
    fs.closeSync(descriptor)
    throw Object.assign(new Error('the file is locked'), { code: 'EAGAIN' })
  }
}
require('node:module').syncBuiltinESMExports()
