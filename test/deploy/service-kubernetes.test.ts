// @module-tag kubernetes
// @module-tag frameworks
// @module-tag root

import { afterAll, beforeAll, expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { ApiServer } from './support/api-server.ts'
import { blockOf } from './support/guides.ts'
import { Kubelet } from './support/kubelet.ts'
import { failuresOf, SEARCH, ShopSite } from './support/shop-site.ts'

const APPLY = blockOf('kubernetes', 'kubectl apply')
const UPDATE = blockOf('kubernetes', 'kubectl set image')
const LONG = { timeout: 600_000 }

const server = new ApiServer()
beforeAll(async () => {
  await server.start()
  server.startControllers()
})
afterAll(() => server[Symbol.asyncDispose]())

/** One hub stands in for the three hubs of the chart. */
async function deploy(site: ShopSite, name: string, commands: string) {
  await site.run('hub', 'conclave hub init --address hub:7000 >secrets.env')
  const { CONCLAVE_CONNECT, CONCLAVE_OPERATOR: _, ...env } = site.variablesIn('secrets.env')
  await site.startHub('conclave hub --host 0.0.0.0 --data /data/hub', env)
  const namespace = await server.namespace(name)
  await namespace.run(`kubectl create secret generic shop-app --from-literal 'url=${CONCLAVE_CONNECT}'`)
  const kubelet = new Kubelet(site, namespace)
  await kubelet.during(commands)
  return kubelet
}

async function updateUnderTraffic(site: ShopSite, kubelet: Kubelet) {
  await site.startServer('lagging-balancer.js', kubelet.endpointsFile, '80')
  const traffic = await site.startTraffic(80)
  site.build('version 2')
  await kubelet.during(UPDATE)
  await traffic.next(20, SEARCH)
  const answers = await traffic.stop()
  expect(await Promise.all(kubelet.pods.map(pod => site.versionOf(pod.name)))).toEqual(
    Array(3).fill('version 2'),
  )
  return answers
}

test(
  'service on Kubernetes - a rolling update behind a lagging balancer fails no request',
  LONG,
  async ({ onTestFailed }) => {
    await using site = new ShopSite()
    onTestFailed(() => void process.stderr.write(site.logs))
    const kubelet = await deploy(site, 'update', APPLY)
    expect(failuresOf(await updateUnderTraffic(site, kubelet))).toEqual([])
  },
)

test(
  'service on Kubernetes - without the preStop hook, that update fails requests',
  LONG,
  async ({ onTestFailed }) => {
    await using site = new ShopSite()
    onTestFailed(() => void process.stderr.write(site.logs))
    const withoutHook = APPLY.replace(/(.*) (\S+\.yaml)/, "sed '/lifecycle:/,+1d' $2 | $1 -")
    const kubelet = await deploy(site, 'no-hook', withoutHook)
    const failures = failuresOf(await updateUnderTraffic(site, kubelet))
    expect(failures.map(({ body }) => body)).toContainEqual(expect.stringContaining('ECONNREFUSED'))
  },
)

test(
  'service on Kubernetes - a search outlasts a killed leader, and the probes need no hub',
  LONG,
  async ({ onTestFailed }) => {
    await using site = new ShopSite()
    onTestFailed(() => void process.stderr.write(site.logs))
    const kubelet = await deploy(site, 'failover', APPLY)
    await site.expectFailover(kubelet.pods, pod => pod.start())

    site.kill('hub')
    for (const pod of kubelet.pods)
      expect([await pod.passes('readinessProbe'), await pod.passes('livenessProbe')]).toEqual([true, true])
  },
)

test('service on Kubernetes - the disruption budget and the spread cover the replicas', async () => {
  const namespace = await server.namespace('budget')
  await namespace.run(APPLY.split('\n')[0]!)
  const objects = await namespace.objects('deployments,pdb')
  const { metadata, spec } = objects['Deployment/shop'].spec.template
  const selector = { matchLabels: metadata.labels }
  expect(objects['PodDisruptionBudget/shop'].spec).toEqual({ maxUnavailable: 1, selector })
  expect(spec.topologySpreadConstraints).toMatchObject([{ labelSelector: selector }])
})

test("service on Kubernetes - the Deployment reads the chart's Secret", () => {
  const [reference] = /valueFrom: .*/.exec(blockOf('kubernetes', 'secretKeyRef'))!
  expect(readText('deploy/service/kubernetes.yaml')).toContain(reference)
})
