// @module-tag kubernetes

import { chownSync, copyFileSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { folderOf, PROGRAMS } from '../../scripts/programs.mjs'
import { readText } from '../architecture/repository.ts'
import { CONCLAVE } from '../cluster/support/hosts.ts'
import { ApiServer } from './support/api-server.ts'
import { blockOf } from './support/guides.ts'
import { Pod } from './support/pod.ts'
import { Sandboxes } from './support/sandboxes.ts'

const KINDS = 'statefulsets,secrets,pvc,networkpolicies,podmonitors'
const SLOWLY = { everyMs: 1_000, timeoutMs: 180_000 }
const APPLICATION = `import { connectCluster } from 'conclave'
const cluster = await connectCluster()
await cluster.queue('texts').work({ length: text => text.length })
console.log(await (await cluster.queue('texts').add('length', 'x'.repeat(300000))).result())
await cluster.close()`

const guide = (text: string): string => blockOf('kubernetes', text).trim()
const INSTALL = blockOf('kubernetes', 'store.enabled=false', 's3').trim()
const inPod = (text: string): string[] => text.split(' -- ')[1]!.split(' ')

const server = new ApiServer()
beforeAll(() => server.start())
afterAll(() => server[Symbol.asyncDispose]())

test("chart - hubs take S3 and the user's own Secret, and open each port only to its users", async () => {
  const namespace = await server.namespace('s3')
  await using folder = temporaryFolder()
  await namespace.run(`conclave() { '${CONCLAVE.join("' '")}' "$@"; }
    (cd '${folder.path}'; ${guide('hub init')})
    AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret\n${guide('store.s3.url')} --set secrets.create=false
    helm lint --strict deploy/helm/conclave --set hub.image=hub:1`)
  const objects = await namespace.objects(KINDS)
  expect(Object.keys(objects).filter(name => name.startsWith('Persistent'))).toEqual([])
  const [{ args, envFrom }] = objects['StatefulSet/shop-hub'].spec.template.spec.containers
  for (const flag of ['store', 'backups'])
    expect(args).toContain(`--${flag}=s3://my-bucket/shop?region=eu-west-1`)
  expect(envFrom.flatMap(({ secretRef }) => Object.keys(objects[`Secret/${secretRef.name}`].data))).toEqual([
    ...['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'],
    ...['CONCLAVE_HUB_ACCESS', 'CONCLAVE_HUB_KEY', 'CONCLAVE_HUB_SECRET'],
  ])
  const open = objects['NetworkPolicy/shop-hub'].spec.ingress.map(({ ports, from }) => [
    ports[0].port,
    from.map(peer => Object.values((peer.podSelector ?? peer.namespaceSelector).matchLabels ?? {}).join()),
  ])
  expect(open).toEqual([
    [7000, ['']],
    [7001, ['true', 'monitoring']],
    ...[7010, 7011, 7012, 7013].map(port => [port, ['shop,conclave']]),
  ])
})

test(
  "chart - the guide's objects for KEDA fit its schemas, and the chart makes the same",
  { tags: ['keda'] },
  async () => {
    const keda = `${folderOf('keda')}/${PROGRAMS.keda.go[0]}`
    const namespace = await server.namespace('scaling')
    const crds = ['scaledobjects', 'triggerauthentications'].map(
      kind => `-f '${keda}/config/crd/bases/keda.sh_${kind}.yaml'`,
    )
    await namespace.run(`kubectl delete crd scaledobjects.keda.sh
    kubectl create ${crds.join(' ')}
    kubectl wait --for=condition=Established --timeout=120s crd --all`)
    const create = (text: string) => namespace.run('kubectl create --validate=strict -f -', text)
    const specs = async () =>
      Object.values(await namespace.objects('scaledobjects,triggerauthentications')).map(({ spec }) => spec)
    const objects = guide('ScaledObject').replace('.default.', '.scaling.')
    await create(objects)
    await expect(create(objects.replace('minReplicaCount', 'minReplicas'))).rejects.toThrow('unknown field')
    const [scaled, authentication] = await specs()

    // The definition allows any metadata. Each scaler has a schema of its own, which lacks the shared fields of authentication.
    const { scalers } = JSON.parse(readFileSync(`${keda}/schema/generated/scalers-schema.json`, 'utf8'))
    const [
      {
        type,
        metadata: { authMode, ...metadata },
      },
    ] = scaled.triggers
    const { parameters } = scalers.find(scaler => scaler.type === type)
    expect(parameters.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys(metadata)))
    expect(parameters.filter(each => !each.optional && !each.default && !(each.name in metadata))).toEqual([])
    const fields = readFileSync(`${keda}/pkg/scalers/authentication/authentication_types.go`, 'utf8')
    expect(fields).toMatch(new RegExp(`name=[\\w;]*\\bauthMode\\b.*enum=[\\w;]*\\b${authMode}\\b`))
    expect(fields).toMatch(
      new RegExp(`BearerToken .*name=[\\w;]*\\b${authentication.secretTargetRef[0].parameter}\\b`),
    )

    const [upgrade] = /^helm upgrade[^`]*/m.exec(readText('docs/reference/rules/scaling.md'))!
    await namespace.run(
      `kubectl delete scaledobjects,triggerauthentications --all\n${guide('storageClass=nfs')}\n${upgrade}`,
    )
    expect(await specs()).toEqual([scaled, authentication])
    expect(await namespace.run('kubectl get networkpolicy shop-hub -o yaml')).toContain('metadata.name: keda')
    await namespace.run(`helm template other deploy/helm/conclave --show-only templates/autoscaling.yaml \\
    --set image=shop:1,secrets.create=false,autoscaling.enabled=true,autoscaling.prometheus=any | kubectl create --validate=strict -f -`)
  },
)

test(
  'chart - its hubs serve an application that has only the Secret, restore a backup, and change their secret',
  { tags: ['root', 'apache-zookeeper'], timeout: 600_000 },
  async ({ onTestFailed }) => {
    const namespace = await server.namespace('hubs')
    await namespace.run(`${guide('storageClass=nfs')}\n${guide('podMonitor')}`)
    let objects = await namespace.objects(KINDS)
    const secret = (name: string, key: string): string => atob(objects[`Secret/${name}`].data[key])
    const { serviceName } = objects['StatefulSet/shop-hub'].spec
    const hosts = [0, 1, 2].map(i => `shop-hub-${i}.${serviceName}`)
    // The name of the Service leads to the first hub.
    await using sandboxes = new Sandboxes([`${hosts[0]} shop-hub.hubs.svc`, ...hosts.slice(1), 'app'])
    onTestFailed(() => void process.stderr.write(sandboxes.logs))
    const start = (i: number) => new Pod(sandboxes, objects, 'StatefulSet/shop-hub', `shop-hub-${i}`).start()
    const ready = (pod: Pod) => eventually(() => pod.passes('readinessProbe'), SLOWLY)

    const first = await start(0)
    await eventually(() => first.passes('livenessProbe'), SLOWLY)
    expect(await first.passes('readinessProbe')).toBe(false)
    const hubs = [first, await start(1), await start(2)]
    for (const hub of hubs) await ready(hub)
    expect((await first.exec(inPod(guide('conclave status')))).stdout).toContain('cluster  default')

    const [{ path, authorization }] = objects['PodMonitor/shop-hub'].spec.podMetricsEndpoints
    const token = secret(authorization.credentials.name, authorization.credentials.key)
    const url = `http://${sandboxes.addressOf('shop-hub-1')}:7001${path}`
    const { body } = await sandboxes.request('app', url, '-H', `Authorization: Bearer ${token}`)
    expect(body).toMatch(/^conclave_backup_age_seconds \d/m)
    expect(body).toMatch(/^conclave_certificate_expiry_timestamp_seconds\{certificate="quorum"\} [1-9]/m)

    const backup = await eventually(
      () => readdirSync(sandboxes.volume('shop-backup')).find(name => name.endsWith('.backup')),
      SLOWLY,
    )
    const restore = await first.exec(inPod(guide('conclave restore').replace('NAME.backup', backup)))
    expect(restore.code, restore.stderr).toBe(0)

    const [, variable, name, key] = /name: (\w+).*name: (\S+), key: (\w+)/s.exec(guide('secretKeyRef'))!
    const env = { [variable!]: secret(name!, key!) }
    const secretAfter = async (generation: number): Promise<string> => {
      await namespace.run(guide('secrets.generation').replace('=2', `=${generation}`))
      objects = await namespace.objects(KINDS)
      return secret('shop-hub', 'CONCLAVE_HUB_SECRET')
    }
    const old = secret('shop-hub', 'CONCLAVE_HUB_SECRET')
    const [fresh, kept] = (await secretAfter(2)).split(',')
    expect(kept).toBe(old)
    await first.process.terminate(120_000)
    await ready(await start(0))
    sandboxes.kill('shop-hub-2')
    const command = ['node', '--input-type=module', '-e', APPLICATION]
    const app = sandboxes.start('app', { image: 'node', command, env, mounts: [] })
    expect([(await app.ended).code, app.stdout], app.stderr).toEqual([0, '300000\n'])
    expect(await secretAfter(3)).toBe(fresh)
  },
)

test(
  'chart - hubs without a store create one cluster, and wait for a restore after losing all volumes',
  { tags: ['root', 'apache-zookeeper'], timeout: 900_000 },
  async ({ onTestFailed }) => {
    const namespace = await server.namespace('laptop')
    const [values] = /--values \S+\.yaml/.exec(readText('docs/guides/kubernetes.md'))!
    const notes = await namespace.run(`${INSTALL} ${values}`)
    const objects = await namespace.objects(KINDS)
    expect(Object.keys(objects).filter(name => name.startsWith('Persistent'))).toEqual([])
    const { template, volumeClaimTemplates } = objects['StatefulSet/shop-hub'].spec
    expect(volumeClaimTemplates.flatMap(({ spec }) => spec.accessModes)).toEqual(
      Array(2).fill('ReadWriteOnce'),
    )
    expect(template.spec.containers[0].resources.requests).toEqual({ cpu: '100m', memory: '384Mi' })

    const names = [0, 1, 2].map(i => `shop-hub-${i}`)
    await using sandboxes = new Sandboxes(
      names.map((name, i) => `${name}.shop-peers${i === 0 ? ' shop-hub.laptop.svc' : ''}`),
    )
    onTestFailed(() => void process.stderr.write(sandboxes.logs))
    const start = (name: string) => new Pod(sandboxes, objects, 'StatefulSet/shop-hub', name).start()
    const startEmpty = async () => {
      const pods = await Promise.all(names.map(start))
      for (const pod of pods) {
        await eventually(() => /^\{.*no hub has data/m.test(pod.process.stderr), SLOWLY)
        expect(await pod.passes('readinessProbe')).toBe(false)
      }
      return pods
    }
    const ready = async (pods: Pod[]) => {
      for (const pod of pods) await eventually(() => pod.passes('readinessProbe'), SLOWLY)
    }
    const bootstrap = inPod(/.*hub bootstrap.*/.exec(guide('hub bootstrap'))![0])
    expect(notes).toContain(bootstrap.join(' '))

    let hubs = await startEmpty()
    expect((await hubs[0]!.exec(bootstrap)).stderr).toMatch(/^The hub of \S+ may create one cluster/)
    await ready(hubs)
    expect((await hubs[0]!.exec(bootstrap)).stderr).toContain('nothing changes')
    const { stdout } = await hubs[0]!.exec(inPod(guide('conclave status')))
    expect(stdout).toMatch(/may not survive the loss[^]*shares the machine laptop/)
    const doctor = await hubs[0]!.exec(['conclave', 'doctor'])
    expect(doctor.stdout + doctor.stderr).not.toMatch(/^\{/m)
    const backup = await eventually(
      () =>
        names
          .map(name => sandboxes.volume(`backups-${name}`))
          .flatMap(folder => readdirSync(folder).map(name => join(folder, name)))
          .find(file => file.endsWith('.backup')),
      SLOWLY,
    )

    const stop = (pod: Pod) => (sandboxes.kill(pod.name), pod.process.ended)
    await Promise.all(hubs.map(stop))
    for (const name of names) rmSync(sandboxes.volume(`data-${name}`), { recursive: true })
    hubs = await startEmpty()
    const [, target] = /shop-hub-0:\/data(\S+)/.exec(guide('conclave-server.restore'))!
    copyFileSync(backup, sandboxes.volume('data-shop-hub-0') + target)
    chownSync(sandboxes.volume('data-shop-hub-0') + target, 1000, 1000)
    await hubs[0]!.process.terminate(120_000)
    await ready([await start(names[0]!), ...hubs.slice(1)])
  },
)

test('chart - a hub explains a volume that root owns', { tags: ['root', 'apache-zookeeper'] }, async () => {
  const namespace = await server.namespace('owners')
  await namespace.run(INSTALL)
  const objects = await namespace.objects(KINDS)
  await using sandboxes = new Sandboxes(['shop-hub-0.shop-peers'])
  for (const volume of ['data', 'backups']) {
    const pod = new Pod(sandboxes, objects, 'StatefulSet/shop-hub', 'shop-hub-0')
    chownSync(sandboxes.volume(`${volume}-shop-hub-0`), 0, 0)
    await (
      await pod.start()
    ).process.ended
    expect(pod.process.stderr).toMatch(new RegExp(`(?=.*/${volume})(?=.*user 1000).*the owner of`))
  }
})
