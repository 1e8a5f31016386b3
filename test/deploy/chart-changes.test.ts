// @module-tag kubernetes

import { eventually, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ApiServer, type Namespace } from './support/api-server.ts'
import { blockOf } from './support/guides.ts'

const CHART = 'deploy/helm/conclave'
const UPGRADE = `helm upgrade shop ${CHART} --reuse-values --set`
const RULES = '../reference/rules/deployments'
const SLOWLY = { everyMs: 500, timeoutMs: 120_000 }

const guide = (text: string): string => blockOf('without-a-hub/kubernetes-nodes', text).trim()
const INSTALL = guide('storageClass=nfs')
const STORELESS = blockOf('kubernetes', 'store.enabled=false', 's3').trim()
const WITH_STORE = blockOf('kubernetes', 'storageClass=nfs').trim()
/** Making the keys takes most of an installation's time. */
const QUICK_INSTALL = `${INSTALL} --set secrets.create=false`

const server = new ApiServer()
beforeAll(async () => {
  await server.start()
  server.startControllers()
})
afterAll(() => server[Symbol.asyncDispose]())

/** Helm records a revision before it changes anything. */
async function expectRefusals(namespace: Namespace, refusals: Record<string, string>): Promise<void> {
  const history = await namespace.run('helm history shop')
  for (const [values, message] of Object.entries(refusals))
    await expect(namespace.run(`${UPGRADE} '${values}'`)).rejects.toThrow(message)
  expect(await namespace.run('helm history shop')).toBe(history)
}

function hasPods(namespace: Namespace, count: number): Promise<unknown> {
  return eventually(async () => Object.keys(await namespace.objects('pods')).length === count, SLOWLY)
}

test('chart - under a quota on limits.cpu, all pods are created once they have limits', async () => {
  const namespace = await server.namespace('quota')
  await namespace.run(`kubectl create quota cores --hard limits.cpu=21
    kubectl wait quota/cores --for=jsonpath='{.status.used}' --timeout=120s\n${QUICK_INSTALL} ${guide('nodes.cpuLimit')}
    ${guide('backup-now')}`)
  await hasPods(namespace, 9)
})

test('chart - three hubs fit a quota of 6 GiB and 1.5 cores, and refuse what would stop them', async () => {
  const namespace = await server.namespace('hubs')
  await namespace.run(`kubectl create quota small --hard requests.cpu=1500m,limits.cpu=6,limits.memory=6Gi
    ${blockOf('kubernetes', 'storageClass=nfs').trim()} --set hub.cpuLimit=2`)
  await hasPods(namespace, 3)
  await namespace.run(`${UPGRADE} hub.memory=1536Mi
    kubectl wait statefulset/shop-hub --for=jsonpath='{.status.observedGeneration}'=2 --timeout=120s`)
  await expectRefusals(namespace, {
    'secrets.generation=2': 'only after all hubs have restarted',
    'hub.memory=1535Mi': 'at least 1536Mi',
    'hub.size=40Gi': 'hub.size must stay 20Gi',
    'cluster=other': "cluster must stay 'default'",
    'store.enabled=false': 'Hubs need a store',
    'autoscaling.enabled=true': 'Name the Deployment of your workers',
    'restore.backup=any': 'does not apply to hubs',
    'hub.image=,image=shop:1,secrets.create=false': 'are in shop-hub',
  })
})

test('chart - no change stops a second hub, also in an installation of 0.5.0', async () => {
  const namespace = await server.namespace('down')
  await using folder = temporaryFolder()
  const hubGuide = (text: string): string => blockOf('kubernetes', text).trim()
  const uids = async (): Promise<string[]> =>
    Object.values(await namespace.objects('pods')).map(({ metadata }) => metadata.uid)
  // This plays the kubelet. An old condition outlasts `minReadySeconds`.
  const setReady = (hub: number, status = 'True'): Promise<string> => {
    const conditions = [{ type: 'Ready', status, lastTransitionTime: '2020-01-01T00:00:00Z' }]
    const patch = JSON.stringify({ status: { phase: 'Running', conditions } })
    return namespace.run(`kubectl patch pod shop-hub-${hub} --subresource status -p '${patch}'`)
  }
  const untilReplaced = (hub: number, before: readonly string[]): Promise<unknown> =>
    eventually(async () => {
      const present = await uids()
      return present.length === 3 && present[hub] !== before[hub]
    }, SLOWLY)
  const untilObserved = (): Promise<string> =>
    namespace.run(`generation=$(kubectl get statefulset shop-hub -o jsonpath={.metadata.generation})
      kubectl wait statefulset/shop-hub --for=jsonpath='{.status.observedGeneration}'=$generation --timeout=120s`)
  await namespace.run(`git archive b0f98af ${CHART} | tar -x -C '${folder.path}'
    cd '${folder.path}'\n${hubGuide('storageClass=nfs')}`)
  await hasPods(namespace, 3)
  for (const hub of [1, 2]) await setReady(hub)
  const first = await uids()
  const refusal = 'would stop shop-hub-1 while shop-hub-0 is down'
  await expectRefusals(namespace, { 'hub.image=hub:2': refusal, 'secrets.generation=2': refusal })

  await namespace.run(blockOf(RULES, 'OnDelete'))
  await untilReplaced(0, first)
  await untilObserved()
  expect((await uids()).slice(1)).toEqual(first.slice(1))
  expect(await namespace.run('kubectl get pod shop-hub-0 -o yaml')).toContain('--memory=3072MiB')
  const resume = blockOf(RULES, 'RollingUpdate')
  await expect(namespace.run(resume.replace('10m', '1s'))).rejects.toThrow('timed out')
  await setReady(0)
  await namespace.run(resume)
  await untilReplaced(2, first)
  // The pod that a bad change has stopped takes the next change.
  const second = await uids()
  await namespace.run(`${UPGRADE} hub.image=hub:2`)
  for (const hub of [2, 1, 0]) {
    await untilReplaced(hub, second)
    if (hub > 0) await setReady(hub)
  }

  // These changes restart nothing.
  const third = await uids()
  await namespace.run(`${UPGRADE} monitoring.podMonitor=true\n${hubGuide('cascade=orphan')}`)
  await untilObserved()
  await namespace.run('kubectl delete statefulset shop-hub --cascade=orphan')
  await expectRefusals(namespace, { 'hub.image=hub:3': refusal })
  expect(await uids()).toEqual(third)
})

test('chart - hubs without a store get none by accident, and keep their backups with one', async () => {
  const namespace = await server.namespace('storeless')
  await namespace.run(`${STORELESS} --set secrets.create=false`)
  await expect(namespace.run(`helm upgrade shop ${CHART} --set hub.image=hub:2`)).rejects.toThrow(
    'have no store',
  )
  await expectRefusals(namespace, {
    'backup.size=1Gi': 'backup.size must stay 100Gi',
    'hub.memoryRequest=3Gi': 'above the memory limit',
  })
  await namespace.run(`${UPGRADE} store.enabled=true,store.storageClass=nfs`)
  const objects = await namespace.objects('statefulsets,pvc')
  const [{ args, volumeMounts }] = objects['StatefulSet/shop-hub'].spec.template.spec.containers
  expect(args).toContain('--store=/store')
  expect(volumeMounts).toContainEqual({ name: 'backups', mountPath: '/backups' })
  expect(Object.keys(objects)).not.toContain('PersistentVolumeClaim/shop-backup')
})

test('chart - a recreated StatefulSet keeps its store and its backup volumes', async () => {
  const namespace = await server.namespace('recreated')
  const orphan = 'kubectl delete statefulset shop-hub --cascade=orphan'
  await namespace.run(`${STORELESS} --set secrets.create=false`)
  await hasPods(namespace, 3)
  await namespace.run(`kubectl patch pvc backups-shop-hub-0 --subresource status -p '{"status":{"phase":"Bound"}}'
    ${orphan}`)
  await expectRefusals(namespace, { 'store.enabled=true': 'have no store' })
  await namespace.run(`${UPGRADE} store.enabled=true,store.storageClass=nfs`)
  const objects = await namespace.objects('statefulsets,pvc')
  const [{ volumeMounts }] = objects['StatefulSet/shop-hub'].spec.template.spec.containers
  expect(volumeMounts).toContainEqual({ name: 'backups', mountPath: '/backups' })
  expect(Object.keys(objects)).not.toContain('PersistentVolumeClaim/shop-backup')

  const withS3 = await server.namespace('recreated-s3')
  await withS3.run(`${STORELESS} --set secrets.create=false,store.s3.url=s3://bucket/shop`)
  await hasPods(withS3, 3)
  await withS3.run(orphan)
  await expectRefusals(withS3, { 'store.s3.url=': 'Hubs need a store' })
})

test('chart - hubs without a store warn of a missing class, and name the cure for their unbound claims', async () => {
  const namespace = await server.namespace('classless')
  const install = (name: string): string => `${STORELESS} --set secrets.create=false,hub.storageClass=${name}`
  const warning = (name: string): string => `The pods stay Pending unless the storage class '${name}' exists`
  const change = () => namespace.run(`${UPGRADE} hub.storageClass=fast`).catch(({ stderr }) => stderr)
  expect(await namespace.run(install('missing'))).toContain(warning('missing'))
  await hasPods(namespace, 3)
  const [, cure] = /install again: (.*)/.exec(await change())!
  expect(await namespace.run(`helm uninstall shop\n${install('other')}`)).toContain(warning('missing'))
  // This plays the controller that releases a claim without pods.
  await namespace.run(
    `kubectl patch $(kubectl get pvc -o name) -p '{"metadata":{"finalizers":null}}'\n${cure}`,
  )
  expect(await namespace.objects('pvc')).toEqual({})

  await hasPods(namespace, 0)
  expect(await namespace.run(install('other'))).toContain(warning('other'))
  await hasPods(namespace, 3)
  await namespace.run(
    `kubectl patch pvc data-shop-hub-1 --subresource status -p '{"status":{"phase":"Bound"}}'`,
  )
  expect(await change()).toContain("See 'Change a volume'")
})

test('chart - a release of 0.9.0 keeps its store and its backups, also without --reuse-values', async () => {
  const namespace = await server.namespace('kept')
  await using folder = temporaryFolder()
  const storage = async () => {
    const { 'StatefulSet/shop-hub': set, ...claims } = await namespace.objects('statefulsets,pvc')
    const { containers, volumes } = set.spec.template.spec
    const uids = ['store', 'backup'].map(name => claims[`PersistentVolumeClaim/shop-${name}`].metadata.uid)
    return [
      containers[0].args.filter(arg => /store|backup/.test(arg)),
      containers[0].volumeMounts,
      volumes,
      uids,
    ]
  }
  await namespace.run(`git archive 118ab706 ${CHART} | tar -x -C '${folder.path}'
    cd '${folder.path}'\n${WITH_STORE}
    kubectl patch pvc shop-store shop-backup --subresource status -p '{"status":{"phase":"Bound"}}'`)
  const before = await storage()
  await namespace.run(
    `helm upgrade shop ${CHART} --reuse-values\n${WITH_STORE.replace('install', 'upgrade')}`,
  )
  await expect(namespace.run(STORELESS.replace('install', 'upgrade'))).rejects.toThrow('Hubs need a store')
  expect(await storage()).toEqual(before)
  await expect(namespace.run(`helm uninstall shop\n${STORELESS}`)).rejects.toThrow('Hubs need a store')
})

test('chart - an installation with a missing class warns, and each refusal names a cure that works', async () => {
  const namespace = await server.namespace('unbound')
  const other = `${WITH_STORE.replace('=nfs', '=efs')} --set secrets.create=false`
  const cureOf = async (command: string): Promise<string> =>
    /install again: (.*)/.exec(await namespace.run(command).catch(({ stderr }) => stderr))![1]!
  const notes = await namespace.run(`${WITH_STORE} --set secrets.create=false`)
  expect(notes).toContain("WARNING: The pods stay Pending unless the storage class 'nfs' exists")
  const cure = await cureOf(`${UPGRADE} store.enabled=false`)
  expect(await cureOf(`${UPGRADE} store.storageClass=efs`)).toBe(cure)
  expect(await cureOf(`helm uninstall shop\n${other}`)).toBe(cure)
  // This plays the controller that releases a claim without pods.
  await namespace.run(`kubectl patch pvc shop-store shop-backup -p '{"metadata":{"finalizers":null}}'
    ${cure}\n${other}`)
})

test('chart - upgrades and rollbacks keep the number of nodes that an autoscaler has set', async () => {
  const namespace = await server.namespace('scaling')
  const replicas = (): Promise<string> =>
    namespace.run('kubectl get deployment shop-nodes -o jsonpath={.spec.replicas}')
  // KEDA creates such an autoscaler.
  const scaleTo = async (count: number): Promise<void> => {
    await namespace.run(`kubectl autoscale deployment shop-nodes --min ${count} --max ${count}`)
    await eventually(async () => (await replicas()) === String(count), SLOWLY)
    await namespace.run('kubectl delete hpa shop-nodes')
  }
  await namespace.run(`${QUICK_INSTALL}\n${UPGRADE} autoscaling.enabled=true,autoscaling.prometheus=any`)
  expect(await replicas()).toBe('3')
  await namespace.run(`helm rollback shop\n${guide('autoscaling')}`)
  expect(await replicas()).toBe('3')
  await scaleTo(5)
  await namespace.run(`${UPGRADE} image=shop:2`)
  await scaleTo(7)
  await namespace.run('helm rollback shop 4\nhelm rollback shop 5')
  expect(await replicas()).toBe('7')

  const off = `${UPGRADE} autoscaling.enabled=false`
  const refusal: string = await namespace.run(off).catch(({ stderr }) => stderr)
  await namespace.run(`${/upgrade again: (.*)/.exec(refusal)![1]}\n${off}`)
  expect(await replicas()).toBe('3')
  await scaleTo(4)
  await namespace.run('helm rollback shop 1 --force-conflicts')
  expect(await replicas()).toBe('3')
})

test('chart - a change of a value works, or is refused before anything changes', async () => {
  const namespace = await server.namespace('volumes')
  const nfs = { apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name: 'nfs' } }
  await namespace.create([{ ...nfs, provisioner: 'example.com/none', allowVolumeExpansion: true }])
  await namespace.run(QUICK_INSTALL)
  await expectRefusals(namespace, { 'store.size=60Gi': 'has no volume yet' })
  await namespace.run(
    `kubectl patch pvc shop-store shop-backup --subresource status -p '{"status":{"phase":"Bound"}}'`,
  )
  await expectRefusals(namespace, {
    'zookeeper.size=40Gi': 'zookeeper.size must stay 20Gi',
    'zookeeper.storageClass=fast': "zookeeper.storageClass must stay ''",
    'store.size=50G': 'cannot shrink',
    'store.size=big': '/store/size',
    'store.storageClass=fast': "store.storageClass must stay 'nfs'",
    'store.storageClass=': "store.storageClass must stay 'nfs'",
    'store.accessMode=ReadWriteOnce': 'must stay ReadWriteMany',
    'backup.size=1Ti': 'does not allow expansion',
    'backup.schedule=60 * * * *': 'no schedule of a CronJob',
    'nodes.cpuLimit=1': 'below the 2 cores',
    'nodes.nodeSelector.fast=true': '/nodes/nodeSelector',
  })
  await namespace.run(`${UPGRADE} 'store.size=0.5Ti,backup.size=102400Mi,backup.schedule=59 */2 * * MON-fri'`)
  await hasPods(namespace, 8)
  const uids = (): Promise<string> => namespace.run("kubectl get pods -o 'jsonpath={.items[*].metadata.uid}'")
  const before = await uids()
  await namespace.run(blockOf('kubernetes', 'cascade=orphan').replaceAll('hub', 'zookeeper'))
  expect(await uids()).toBe(before)
})

test('chart - an installation of 0.4.0 keeps its objects and secrets, and its authority', async () => {
  const namespace = await server.namespace('released')
  await using folder = temporaryFolder()
  const authority = (name: string, key: string): string => `(cd '${folder.path}'
    [ -e ${key} ] || openssl ecparam -name prime256v1 -genkey -noout -out ${key}
    openssl req -x509 -key ${key} -subj /CN=own -out crt; kubectl create secret tls ${name} --cert crt --key ${key})`
  await namespace.run(`git archive 701fe708 ${CHART} | tar -x -C '${folder.path}'
    ${authority('own', 'a')}\n${authority('renewed', 'a')}\n${authority('other', 'b')}
    cd '${folder.path}'\n${INSTALL} --set secrets.authority=own`)
  const installed = async () =>
    Object.values(await namespace.objects('sts,deploy,cronjobs,svc,secrets,pvc -l helm.sh/chart')).map(
      ({ metadata, data }) => [metadata.uid, data],
    )
  const before = await installed()
  await namespace.run(`helm upgrade shop ${CHART} --reuse-values\nhelm upgrade shop ${CHART}`)
  expect(await installed()).toEqual(before)
  await expectRefusals(namespace, {
    'hub.image=hub:1': 'Set either hub.image',
    'image=,hub.image=hub:1': 'are in shop-zookeeper',
    'secrets.authority=other': 'would lock all clients out',
    'secrets.authority=': 'would lock all clients out',
  })
  await namespace.run(`${UPGRADE} secrets.authority=renewed\nhelm rollback shop 1`)
})
