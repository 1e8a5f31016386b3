import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort, temporaryFolder, testCertificates, TestProcess } from '@conclave/testing'
import { inCache, installLibraries, provide } from '../harness/install.ts'
import type { System } from '../harness/system.ts'
import { deployPeer } from './peer.ts'

/** One server and one worker. Its client can only `run`. */
export function nats({ hasTls }: { readonly hasTls: boolean }): System {
  return {
    name: hasTls ? 'NATS with TLS' : 'NATS without TLS',
    kind: 'reference',
    install() {
      installLibraries('queue-peers', 'bench/queues/peers/package.json')
      provide('nats')
    },
    async start() {
      const [folder, port, { authority, server }] = [temporaryFolder(), await freePort(), testCertificates()]
      const pem = join(folder.path, 'server.pem')
      writeFileSync(pem, server.cert + server.key)
      const tls = hasTls ? ['--tls', '--tlscert', pem, '--tlskey', pem] : []
      const flags = ['--addr', '127.0.0.1', '--port', String(port), ...tls]
      const program = new TestProcess('sh', [
        '-c',
        'exec "$0" "$@" 2>&1',
        inCache('programs/nats/run/nats-server'),
        ...flags,
      ])
      await program.line(line => line.includes('Server is ready') || undefined)
      const stop = async (): Promise<void> => {
        await program.terminate()
        await folder.remove()
      }
      const options = { ca: hasTls ? authority.cert : undefined }
      return deployPeer(
        { port, pid: program.pid, [Symbol.asyncDispose]: stop },
        'queues/peers/nats.mjs',
        options,
        1,
      )
    },
  }
}
