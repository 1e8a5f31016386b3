import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { TestProcess } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import { program } from '../../support/programs.ts'
import { BIN } from '../../support/conclave.ts'

/** A process that is killed after the test. */
export function started(
  command: string,
  args: readonly string[],
  env: Record<string, string> = {},
): TestProcess {
  const running = new TestProcess(command, args, { env })
  onTestFinished(async () => void (await running.kill()))
  return running
}

/** Runs `conclave services serve` with every protocol on a free port. */
export async function serve(connect: string, args: readonly string[] = [], env: Record<string, string> = {}) {
  const ports = ['--consul', '0', '--eureka', '0', '--dns', '0', '--prometheus', '0']
  const running = started(
    process.execPath,
    [BIN, 'services', 'serve', '--connect', connect, '--json', ...ports, ...args],
    env,
  )
  const { endpoints } = await running.line(
    line =>
      (line.startsWith('{') ? JSON.parse(line) : undefined) as {
        endpoints: Record<'consul' | 'eureka' | 'dns' | 'prometheus', string>
      },
  )
  const send = (url: string, method = 'GET', body?: unknown) =>
    fetch(url, {
      method,
      headers: { accept: 'application/json' },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
  return {
    ...endpoints,
    process: running,
    toConsul: (path: string, method?: string, body?: unknown) =>
      send(`http://${endpoints.consul}/v1/${path}`, method, body),
    toEureka: (path: string, method?: string, body?: unknown) =>
      send(`http://${endpoints.eureka}/eureka/${path}`, method, body),
    async dig(...words: string[]) {
      const digging = started(program('dig'), [
        '@127.0.0.1',
        '-p',
        endpoints.dns.split(':')[1]!,
        '+time=30',
        ...words,
      ])
      await digging.ended
      return digging.stdout
    },
  }
}

/** An HTTP server on the loopback address, for one test. Resolves with its port. */
export async function backend(listener: RequestListener): Promise<number> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

/** The body of a registration with Eureka. */
export function eurekaInstance(instanceId: string, port: number, more = {}) {
  return {
    instance: {
      instanceId,
      hostName: '127.0.0.1',
      vipAddress: 'web',
      port,
      leaseInfo: { durationInSecs: 600 },
      ...more,
    },
  }
}
