import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { freePort, inMemoryServer, testCertificates } from '@conclave/testing'
import { ServiceRegistry, ZooKeeper } from 'conclave'
import { expect, onTestFinished } from 'vitest'
import { atServer, examplesIn, root } from '../../../docs/examples.ts'
import { serve } from '../../support/serve.ts'
import { LONG_SESSION } from '../../../support/engines.ts'
import { BUILT, program, soon, spring, type Properties } from './programs.ts'

const GUIDE = 'docs/guides/registry.md'
const TOKEN = 'k3Jx9vQ2mW7pL5tR8zN4bY6c'
const PEM = join(root, 'packages/testing/certificates/server')
const AUTHORITY = join(PEM, '../authority.crt')

export async function get(url: string): Promise<string> {
  const request = (url.startsWith('https') ? https : http).get(url, {
    ca: testCertificates().authority.cert,
    agent: false,
  })
  const [response] = await once(request, 'response')
  return text(response)
}

export function answers(url: string, expected: unknown): Promise<void> {
  return soon(async () => expect(await get(url), url).toEqual(expected))
}

/** A registry with a token. Each method starts a service, and resolves with its URL. */
export async function scene() {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const { connectString } = server
  const zk = await ZooKeeper.connect(connectString, LONG_SESSION)
  onTestFinished(() => zk.close())
  const env = { CONCLAVE_REGISTRY_TOKEN: TOKEN, NODE_EXTRA_CA_CERTS: AUTHORITY }
  const served = await serve(connectString, ['--format', 'spring'], env)
  const registry = new ServiceRegistry(zk, '/services', { format: 'spring' })
  // Spring Cloud Consul reads this setting from the keys.
  await fetch(
    `http://${served.consul}/v1/kv/config/application/spring.cloud.consul.discovery.instance-zone`,
    { method: 'PUT', headers: { 'X-Consul-Token': TOKEN }, body: 'eu' },
  )
  const kinds = {
    consul: (): Properties => ({
      ...propertiesOfGuide(),
      'spring.config.import': `consul:${served.consul}`,
      'spring.cloud.consul.config.acl-token': TOKEN,
      ...below('spring.cloud.consul', { host: '127.0.0.1', port: served.consul.split(':')[1]! }),
      ...below('spring.cloud.consul.discovery', {
        scheme: 'https',
        'health-check-interval': '1s',
      }),
    }),
    eureka: (): Properties => ({
      'eureka.client.service-url.defaultZone': `http://conclave:${TOKEN}@${served.eureka}/eureka/`,
      'eureka.client.registry-fetch-interval-seconds': 1,
      ...below('eureka.instance', {
        'prefer-ip-address': true,
        'secure-port-enabled': true,
        'metadata-map.zone': 'eu',
      }),
    }),
    zookeeper: (port: number): Properties => ({
      'spring.cloud.zookeeper.connect-string': connectString,
      ...below('spring.cloud.zookeeper.discovery', {
        'instance-host': '127.0.0.1',
        'instance-ssl-port': port,
        'metadata.zone': 'eu',
      }),
    }),
  }
  return {
    registry,
    /** The guide's service `stock`, which calls `callee`. */
    async node(callee: string): Promise<string> {
      const port = String(await freePort())
      const { code } = atServer(examplesIn(GUIDE)[0]!.code, connectString)
      const source = code.replaceAll('3000', port).replace("'orders'", `'${callee}'`)
      const file = join(BUILT, `stock-for-${callee}.js`)
      // Without a package of its own, the file would import the packed form of Conclave.
      writeFileSync(join(BUILT, 'package.json'), '{"type":"module"}')
      writeFileSync(file, source)
      program(process.execPath, [file], env)
      return `http://127.0.0.1:${port}`
    },
    /** It speaks only TLS. */
    async spring(kind: keyof typeof kinds, name: string): Promise<string> {
      const port = await freePort()
      const properties = {
        ...kinds[kind](port),
        'spring.application.name': name,
        'spring.cloud.loadbalancer.cache.enabled': false,
        ...below('server', { port, 'ssl.bundle': 'test' }),
        ...below('spring.ssl.bundle.pem.test', {
          'keystore.certificate': `${PEM}.crt`,
          'keystore.private-key': `${PEM}.key`,
          'truststore.certificate': AUTHORITY,
        }),
      }
      await spring(kind, 'Service', properties, env)
      return `https://127.0.0.1:${port}`
    },
    go(name: string, useTls = false): Promise<string> {
      const settings = { CONSUL_HTTP_ADDR: served.consul, CONSUL_HTTP_TOKEN: TOKEN, SSL_CERT_FILE: AUTHORITY }
      return program(
        join(BUILT, 'go/service'),
        ['-name', name, ...(useTls ? ['-pem', PEM] : [])],
        settings,
      ).line(line => line)
    },
  }
}

function below(prefix: string, properties: Properties): Properties {
  return Object.fromEntries(Object.entries(properties).map(([name, value]) => [`${prefix}.${name}`, value]))
}

function propertiesOfGuide(): Properties {
  const [, block] = /```properties\n(.*?)\n```/s.exec(readFileSync(join(root, GUIDE), 'utf8'))!
  return Object.fromEntries(block!.split('\n').map(line => line.split('=')))
}
