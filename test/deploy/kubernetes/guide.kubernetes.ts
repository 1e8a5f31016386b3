// Follows docs/guides/kubernetes.md on three real nodes.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, type Cluster } from 'conclave'
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest'
import type { Namespace } from '../support/api-server.ts'
import { Traffic } from '../support/fleet.ts'
import { blockOf } from '../support/guides.ts'
import { failuresOf, SEARCH } from '../support/shop-site.ts'
import { KubernetesCluster, PATIENCE } from './cluster.ts'
import { NODES } from './settings.ts'

const CLIENTS = fileURLToPath(new URL('../support/shop-clients.js', import.meta.url))
const UPGRADE = 'helm upgrade shop deploy/helm/conclave --reuse-values'
const ROLLOUT = 'kubectl rollout status statefulset/shop-hub'
const HUB_PODS = 'shop-hub-0 shop-hub-1 shop-hub-2'

const guide = (text: string, without?: string): string => blockOf('kubernetes', text, without).trim()

const kubernetes = new KubernetesCluster()
beforeAll(() =>
  kubernetes.start().catch(async (error: unknown) => {
    process.stderr.write(await kubernetes.logs())
    throw error
  }),
)
afterAll(() => kubernetes[Symbol.asyncDispose]())

/** A namespace that is deleted with its test, because three nodes have room for only one release. */
async function newNamespace(name: string): Promise<Namespace & AsyncDisposable> {
  const namespace = await kubernetes.namespace(name)
  let state = ''
  onTestFailed(async () => void process.stderr.write(state + (await kubernetes.logs())))
  const dispose = async (): Promise<void> => {
    state = await namespace.run(`kubectl get pods -o wide; kubectl get events | tail -n 30
      for pod in ${HUB_PODS}; do kubectl logs $pod --tail 20 2>&1 || true; done`)
    await namespace.run(`kubectl delete namespace ${name}`)
  }
  return Object.assign(namespace, { [Symbol.asyncDispose]: dispose })
}

/** The test does not use the cluster's DNS, so it replaces the name of the Service with its address. */
async function connect(namespace: Namespace): Promise<Cluster> {
  const objects = await namespace.objects('secrets,services')
  const url = atob(objects['Secret/shop-operator'].data.url)
  return connectCluster({ connect: url.replace(/@[^:]+/, `@${objects['Service/shop-hub'].spec.clusterIP}`) })
}

function install(namespace: Namespace): Promise<string> {
  return namespace.run(`${guide('store.enabled=false', 's3')}\n${guide('hub bootstrap')}`)
}

/** Runs the events under steady searches, and with six held locks. */
async function expectNoHarm(namespace: Namespace, events: () => Promise<void>): Promise<void> {
  await install(namespace)
  await namespace.run(guide('kubectl apply'))
  await using cluster = await connect(namespace)
  const leases = await Promise.all([1, 2, 3, 4, 5, 6].map(number => cluster.lock(`lock-${number}`).acquire()))
  const { 'Service/shop': service } = await namespace.objects('services')
  const url = `http://${service.spec.clusterIP}${SEARCH}`
  await eventually(async () => (await fetch(url, { method: 'POST' })).ok, PATIENCE)
  const traffic = new Traffic(new TestProcess(process.execPath, [CLIENTS, url]))
  await events()
  await traffic.next(20, SEARCH)
  const answers = await traffic.stop()
  const [failures, lost] = [failuresOf(answers), leases.filter(({ signal }) => signal.aborted)]
  process.stdout.write(
    `${failures.length} of ${answers.length} requests failed, and ${lost.length} of 6 locks were lost\n`,
  )
  expect([failures, lost.length]).toEqual([[], 0])
}

test('Kubernetes - five upgrades lose no lock, and fail no request', async () => {
  await using namespace = await newNamespace('upgrades')
  // The hubs look their peers up every second, so DNS always has the addresses in its cache.
  await expectNoHarm(namespace, async () => {
    for (const kept of [41, 42, 43, 44, 45])
      await namespace.run(`${UPGRADE} --set backup.keep=${kept}\n${ROLLOUT}`)
  })
})

test('Kubernetes - a drain of each node keeps the quorum, and fails no request', async () => {
  await using namespace = await newNamespace('drains')
  await expectNoHarm(namespace, async () => {
    for (const { name } of NODES)
      await namespace.run(`kubectl drain ${name} --delete-emptydir-data\nkubectl uncordon ${name}`)
    await namespace.run(ROLLOUT)
  })
})

test("Kubernetes - hubs that lose all volumes wait, and the guide's restore works", async () => {
  await using namespace = await newNamespace('restore')
  await using folder = temporaryFolder()
  await namespace.run(
    `${guide('store.enabled=false', 's3')} --set hub.backupEvery=10s\n${guide('hub bootstrap')}`,
  )
  const backups = async (): Promise<string[]> => {
    await namespace.run(`cd '${folder.path}'\n${guide('for hub in')}`)
    return readdirSync(join(folder.path, 'backups'))
      .filter(name => name.endsWith('.backup'))
      .sort()
  }
  {
    await using cluster = await connect(namespace)
    await cluster.queue('texts').add('length', 'saved')
  }
  // The next backup may have begun before the add.
  const { length } = await backups()
  const backup = await eventually(async () => (await backups())[length + 1], PATIENCE)

  await namespace.run(`kubectl scale statefulset shop-hub --replicas 0
    kubectl delete pvc --all\nkubectl scale statefulset shop-hub --replicas 3`)
  for (const pod of HUB_PODS.split(' '))
    await eventually(
      async () => (await namespace.run(`kubectl logs ${pod}`)).includes('no hub has data'),
      PATIENCE,
    )
  await namespace.run(
    `cd '${folder.path}'\n${guide('conclave-server.restore').replace('NAME.backup', backup)}\n${ROLLOUT}`,
  )
  await using cluster = await connect(namespace)
  const seen: string[] = []
  await cluster.queue('texts').work({ length: (text: string) => seen.push(text) })
  await eventually(() => expect(seen).toEqual(['saved']), PATIENCE)
})

test("Kubernetes - an upgrade from 0.9.0's chart keeps the tasks in its store, and its backups", async () => {
  await kubernetes.addSharedClass()
  await using namespace = await newNamespace('released')
  await using folder = temporaryFolder()
  const command = guide('storageClass=nfs')
  await namespace.run(`git archive 118ab706 deploy/helm | tar -x -C '${folder.path}'
    cd '${folder.path}'\n${command}\n${ROLLOUT}`)
  await using cluster = await connect(namespace)
  const task = await cluster.queue('texts').add('length', 'x'.repeat(300_000))
  const backups = () => namespace.run("kubectl exec shop-hub-0 -- sh -c 'ls /backups/*.backup'")
  const before = await eventually(backups, PATIENCE)
  await namespace.run(`${command.replace('install', 'upgrade')}\n${ROLLOUT}`)
  expect(await backups()).toContain(before)
  await cluster.queue('texts').work({ length: (text: string) => text.length })
  expect(await task.result()).toBe(300_000)
})

test("Kubernetes - with the laptop's values, one node fits an update, and status promises nothing", async () => {
  await using namespace = await newNamespace('laptop')
  await namespace.run(`kubectl cordon ${NODES[1]!.name} ${NODES[2]!.name}`)
  await namespace.run(`${guide('store.enabled=false', 's3')} --values deploy/helm/conclave/values-laptop.yaml
    ${guide('hub bootstrap')}\n${guide('kubectl apply')}
    kubectl rollout restart deployment/shop\nkubectl rollout status deployment/shop`)
  const status = await namespace.run(`${guide('conclave status')} 2>&1 || true`)
  expect(status).toContain(`shares the machine ${NODES[0]!.name}`)
  expect(status).not.toContain('would survive')
})
