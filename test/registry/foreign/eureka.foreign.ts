import { freePort, inMemoryServer } from '@conclave/testing'
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { eurekaInstance, serve } from '../support/serve.ts'
import { soon, spring } from './support/programs.ts'

const status = fc.constantFrom('UP', 'UP', 'OUT_OF_SERVICE', 'OUT_OF_SERVICE', 'DOWN', 'STARTING', 'UNKNOWN')
const lastDirtyTimestamp = fc.constantFrom('1', '2', '2', '3')

const request = (weight: number, method: string, suffix: string, fields: fc.Arbitrary<object>) => ({
  weight,
  arbitrary: fields.map(each => ({ method, suffix, fields: each as Record<string, string> })),
})
const registration = request(
  5,
  'POST',
  '',
  fc.record({
    status,
    lastDirtyTimestamp,
    overriddenStatus: fc.oneof({ weight: 5, arbitrary: fc.constant('UNKNOWN') }, status),
  }),
)
const anyRequest = fc.oneof(
  registration,
  request(
    2,
    'PUT',
    '',
    fc.record({ status, lastDirtyTimestamp, overriddenstatus: status }, { requiredKeys: [] }),
  ),
  request(3, 'PUT', '/status', fc.record({ value: status, lastDirtyTimestamp }, { requiredKeys: ['value'] })),
  request(3, 'DELETE', '/status', fc.record({ value: status, lastDirtyTimestamp }, { requiredKeys: [] })),
  request(1, 'PUT', '/metadata', fc.record({ note: status })),
  request(1, 'DELETE', '', fc.constant({})),
)

const headers = { accept: 'application/json', 'content-type': 'application/json' }
const dataCenterInfo = { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' }

/** Returns the status of the answer, and what a consumer sees afterwards. */
async function send(
  address: string,
  id: string,
  { method, suffix, fields }: { method: string; suffix: string; fields: Record<string, string> },
) {
  const app = `http://${address}/eureka/apps/WEB`
  const instance = eurekaInstance(id, 80, {
    app: 'WEB',
    ipAddr: '127.0.0.1',
    port: { $: 80, '@enabled': 'true' },
    dataCenterInfo,
    metadata: { zone: 'eu' },
    ...fields,
  })
  const answer = await (method === 'POST'
    ? fetch(app, { method, headers, body: JSON.stringify(instance) })
    : fetch(`${app}/${id}${suffix}?${String(new URLSearchParams(fields))}`, { method, headers }))
  await answer.text()
  const seen = JSON.parse((await (await fetch(`${app}/${id}`, { headers })).text()) || '{}').instance
  return [answer.status, seen?.status, seen?.overriddenStatus, seen?.lastDirtyTimestamp, seen?.metadata]
}

test(
  "Eureka - generated requests give an instance the same status as on Netflix's server",
  { tags: ['java'] },
  async () => {
    const port = await freePort()
    const netflix = `127.0.0.1:${port}`
    await spring('eureka-server', 'EurekaServer', {
      'server.port': port,
      'logging.level.root': 'error',
      'eureka.instance.hostname': '127.0.0.1',
      'eureka.client.register-with-eureka': false,
      'eureka.client.fetch-registry': false,
      // By default it replicates to port 8761.
      'eureka.client.service-url.defaultZone': `http://${netflix}/eureka/`,
      'eureka.server.my-url': `http://${netflix}/eureka/`,
    })
    await soon(async () => expect((await fetch(`http://${netflix}/eureka/apps`)).status).toBe(200))
    const server = await inMemoryServer()
    onTestFinished(() => server.close())
    const { eureka } = await serve(server.connectString)
    let runs = 0
    await fc.assert(
      fc.asyncProperty(
        registration.arbitrary,
        fc.array(anyRequest, { maxLength: 20, size: 'max' }),
        async (first, others) => {
          const id = `web-${runs++}`
          for (const each of [first, ...others]) {
            const [ours, theirs] = await Promise.all([send(eureka, id, each), send(netflix, id, each)])
            expect(ours).toEqual(theirs)
          }
        },
      ),
      { numRuns: 200 },
    )
  },
)
