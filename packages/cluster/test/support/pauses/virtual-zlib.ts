// Import this first. zlib works in other threads, where no virtual clock can wait for it.

import { vi } from 'vitest'

vi.mock('node:zlib', async original => {
  const zlib = await original<typeof import('node:zlib')>()
  const inThisThread =
    convert =>
    (...parameters) => {
      const callback = parameters.pop()
      callback(null, convert(...parameters))
    }
  return {
    ...zlib,
    deflateRaw: inThisThread(zlib.deflateRawSync),
    inflateRaw: inThisThread(zlib.inflateRawSync),
  }
})
