import { X509Certificate } from 'node:crypto'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { HEAP_GIB } from '../../packages/launcher/dist/ensemble/heap.js'
import { productionZooCfg } from '../../packages/launcher/dist/ensemble/zoo-cfg.js'
import { readText } from '../architecture/repository.ts'
import { ApiServer } from './support/api-server.ts'
import { blockOf } from './support/guides.ts'
import { Pod } from './support/pod.ts'
import { Sandboxes } from './support/sandboxes.ts'

const CHART = 'deploy/helm/conclave'
const KINDS = 'statefulsets,deployments,cronjobs,jobs,secrets,configmaps,pdb,networkpolicies,pvc'
const SLOWLY = { everyMs: 1_000, timeoutMs: 120_000 }

const guide = (text: string): string => blockOf('without-a-hub/kubernetes-nodes', text).trim()
const INSTALL = guide('storageClass=nfs')
const decode = (text: string): string => Buffer.from(text, 'base64').toString()
const certificateOf = secret => new X509Certificate(decode(secret.data['tls.crt']))
const podOf = ({ spec }) => (spec.jobTemplate?.spec ?? spec).template

describe('chart', { tags: ['kubernetes'] }, () => {
  const server = new ApiServer()
  beforeAll(() => server.start())
  afterAll(() => server[Symbol.asyncDispose]())

  test('chart - the defaults are restricted, hold a full cluster, and open each port only to its users', async () => {
    const namespace = await server.namespace('defaults')
    await namespace.run(`helm lint --strict ${CHART} --set image=shop:1\n${INSTALL}`)
    const objects = await namespace.objects(KINDS)
    const workloads = Object.values(objects).filter(({ kind }) =>
      /^(StatefulSet|Deployment|CronJob)$/.test(kind),
    )
    const pods = workloads.map(workload => {
      const { spec } = podOf(workload)
      const claims = (workload.spec.volumeClaimTemplates ?? []).map(({ metadata }) => ({
        name: metadata.name,
        emptyDir: {},
      }))
      const metadata = { name: workload.metadata.name }
      return {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata,
        spec: { ...spec, volumes: [...spec.volumes, ...claims] },
      }
    })
    expect((await namespace.create(pods, '--dry-run=server')).match(/created/g)).toHaveLength(5)
    const asRoot = { ...pods[0]!, spec: { ...pods[0]!.spec, securityContext: {} } }
    await expect(namespace.create([asRoot], '--dry-run=server')).rejects.toThrow('violates PodSecurity')

    expect(podOf(objects['StatefulSet/shop-zookeeper']).spec.containers[0].args).toContain(
      `-Xmx${HEAP_GIB * 1_024}m`,
    )
    const shared = productionZooCfg([], {}).match(
      /^(tickTime|\w+Limit|extended|autopurge|max|4lw|lea|db).*/gm,
    )!
    expect(objects['ConfigMap/shop-zookeeper'].data['zoo.cfg'].split('\n')).toEqual(
      expect.arrayContaining(shared),
    )

    const selected = (selector): string[] =>
      workloads
        .filter(each =>
          Object.entries(selector.matchLabels).every(
            ([key, value]) => podOf(each).metadata.labels[key] === value,
          ),
        )
        .map(({ metadata }) => metadata.name.replace('shop-', ''))
        .sort((a, b) => a.localeCompare(b))
    const open: Record<string, string[]> = {}
    for (const name of ['zookeeper', 'nodes', 'gateway']) {
      const [budget, policy] = [
        objects[`PodDisruptionBudget/shop-${name}`].spec,
        objects[`NetworkPolicy/shop-${name}`].spec,
      ]
      expect([budget.maxUnavailable, selected(budget.selector), selected(policy.podSelector)]).toEqual([
        1,
        [name],
        [name],
      ])
      for (const { ports, from } of policy.ingress)
        open[`${name}:${ports[0].port}`] = from.flatMap(({ podSelector, namespaceSelector }) =>
          podSelector && selected(podSelector).length > 0
            ? selected(podSelector)
            : Object.entries((podSelector ?? namespaceSelector).matchLabels).map(pair => pair.join('=')),
        )
    }
    const clients = ['backup', 'gateway', 'nodes', 'restore', 'zookeeper', 'conclave-client/shop=true']
    expect(open).toEqual({
      'zookeeper:2281': clients,
      'zookeeper:2888': ['zookeeper'],
      'zookeeper:3888': ['zookeeper'],
      'nodes:7000': clients,
      'gateway:8443': ['conclave-client/shop=true', 'kubernetes.io/metadata.name=monitoring'],
    })
  })

  test('chart - upgrades add monitoring and scaling, and neither they nor a new installation change a secret', async () => {
    const namespace = await server.namespace('upgrades')
    const secrets = async () =>
      Object.values(await namespace.objects('secrets -l app.kubernetes.io/name=conclave')).map(
        ({ data }) => data,
      )
    await namespace.run(INSTALL)
    const first = await secrets()
    expect(first).toHaveLength(7)
    await namespace.run(
      `${blockOf('kubernetes', 'podMonitor')}\n${guide('autoscaling')} --set nodes.memory=1000Mi,nodes.cpu=2.5 \\
        --set 'nodes.env[0].name=CONCLAVE_LOG_FORMAT,nodes.env[0].value=text'`,
    )
    const objects = await namespace.objects(
      'deployments,configmaps,podmonitors,prometheusrules,scaledobjects',
    )
    const { args, env } = podOf(objects['Deployment/shop-nodes']).spec.containers[0]
    expect(objects['Deployment/shop-nodes'].spec.replicas).toBe(3)
    expect(args).toContain('--slots=3')
    expect(env.filter(({ name }) => name === 'CONCLAVE_LOG_FORMAT')).toMatchObject([{ value: 'text' }])
    expect(env).toContainEqual({ name: 'NODE_OPTIONS', value: '--max-old-space-size=750' })
    expect(objects['PodMonitor/shop-gateway'].metadata.labels.release).toBe('prometheus')
    expect(objects['PrometheusRule/shop-alerts'].spec.groups[0].rules.map(({ alert }) => alert)).toEqual(
      readText('deploy/monitoring/alerts.yaml').match(/(?<=- alert: )\w+/g),
    )
    expect(objects['ConfigMap/shop-dashboard'].data['conclave.json']).toBe(
      readText('deploy/monitoring/dashboard.json'),
    )
    expect(objects['ScaledObject/shop-nodes'].spec.triggers[0].metadata.query).toContain(
      'job="upgrades/shop-gateway"',
    )
    await expect(
      namespace.run(`helm upgrade shop ${CHART} --reuse-values --set zookeeper.replicas=5`),
    ).rejects.toThrow('zookeeper.replicas must stay 3')
    await namespace.run(`helm uninstall shop\n${INSTALL}`)
    expect(await secrets()).toEqual(first)
  })

  test('chart - an authority of the user signs the certificates, but not that of the quorum', async () => {
    const namespace = await server.namespace('authority')
    await using folder = temporaryFolder()
    const install = `${INSTALL} --set secrets.authority=own --set store.enabled=false --set backup.existingClaim=old`
    await expect(namespace.run(install)).rejects.toThrow(
      'names the Secret own, which is not in the namespace authority',
    )
    await namespace.run(`(cd '${folder.path}'
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own -keyout key -out crt
      kubectl create secret tls own --cert crt --key key)\n${install}`)
    const objects = await namespace.objects('secrets,pvc')
    const { publicKey } = certificateOf(objects['Secret/own'])
    const isSigned = (name: string) => certificateOf(objects[`Secret/shop-${name}`]).verify(publicKey)
    expect(['client', 'gateway', 'zookeeper', 'quorum'].filter(isSigned)).toEqual([
      'client',
      'gateway',
      'zookeeper',
    ])
    expect(Object.keys(objects).filter(name => name.startsWith('Persistent'))).toEqual([])
  })

  test('chart - with S3, each pod that uses the store has the credentials, and there is no volume', async () => {
    const namespace = await server.namespace('s3')
    await namespace.run(`AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret\n${guide('store.s3.url')}`)
    const users = [
      'Deployment/shop-nodes',
      'Deployment/shop-gateway',
      'CronJob/shop-backup',
      'CronJob/shop-restore',
    ]
    let objects = await namespace.objects(KINDS)
    expect(decode(objects['Secret/shop-s3'].data.AWS_SECRET_ACCESS_KEY)).toBe('secret')
    for (const { containers, volumes } of users.map(name => podOf(objects[name]).spec)) {
      expect(containers[0].envFrom).toEqual([{ secretRef: { name: 'shop-s3' } }])
      expect(volumes.map(({ name }) => name)).not.toContain('store')
    }
    expect(podOf(objects[users[0]!]).spec.containers[0].env).toContainEqual({
      name: 'CONCLAVE_STORE_URL',
      value: 's3://my-bucket/shop?region=eu-west-1',
    })

    const upgrade = `helm upgrade shop ${CHART} --reuse-values --set`
    await namespace.run(`${upgrade} store.s3.secret=,store.s3.serviceAccountName=bucket`)
    objects = await namespace.objects(KINDS)
    for (const name of users) expect(podOf(objects[name]).spec.serviceAccountName).toBe('bucket')
    await expect(namespace.run(`${upgrade} store.s3.url=s3://id:secret@bucket`)).rejects.toThrow(
      '/store/s3/url',
    )
  })

  test('chart - it refuses values that cannot work, and can leave the secrets to others', async () => {
    const namespace = await server.namespace('values')
    const render = (values: string, name = 'shop') =>
      namespace.run(`helm template ${name} ${CHART} --set secrets.create=false,image=shop:1,${values}`)
    await expect(render('image=')).rejects.toThrow('--set hub.image=')
    await expect(render('node.replicas=2')).rejects.toThrow("'node' not allowed")
    await expect(render('nodes.memory=3G')).rejects.toThrow('/nodes/memory')
    await expect(render('zookeeper.replicas=2')).rejects.toThrow('/zookeeper/replicas')
    await expect(render('autoscaling.enabled=true')).rejects.toThrow('Name your Prometheus')
    await expect(render('autoscaling.enabled=true,autoscaling.minReplicas=0')).rejects.toThrow(
      'only with hubs',
    )
    await expect(render('user=1', 'x'.repeat(41))).rejects.toThrow('at most 40 characters')
    const rendered = await render('zookeeper.replicas=5', 'x'.repeat(40))
    expect(rendered).not.toContain('kind: Secret')
    await namespace.run('kubectl create --dry-run=server -f -', rendered)
  })

  test(
    'chart - when one server becomes three, the empty servers wait, and the data win',
    { tags: ['root', 'apache-zookeeper'] },
    async ({ onTestFailed }) => {
      const namespace = await server.namespace('grown')
      const names = [0, 1, 2].map(i => `shop-zookeeper-${i}`)
      await using sandboxes = new Sandboxes(
        names.map(name => `${name}.shop-zookeeper.grown.svc.cluster.local`),
      )
      onTestFailed(() => void process.stderr.write(sandboxes.logs))
      const start = async (i: number) =>
        new Pod(sandboxes, await namespace.objects(KINDS), 'StatefulSet/shop-zookeeper', names[i]!).start()
      const ready = (pod: Pod) => eventually(() => pod.passes('readinessProbe'), SLOWLY)
      const says = (pod: Pod, text: RegExp) => eventually(() => text.test(pod.process.stderr), SLOWLY)
      const zk = async (i: number, command: string) => {
        const objects = await namespace.objects(KINDS)
        const client = new Pod(sandboxes, objects, 'Deployment/shop-nodes', names[i]!)
        return client.exec(`node node_modules/conclave/bin/conclave.js zk ${command}`.split(' '))
      }
      await namespace.run(`${INSTALL} --set zookeeper.replicas=1`)
      const single = await start(0)
      await ready(single)
      expect(await zk(0, 'create /kept precious')).toMatchObject({ code: 0 })
      await single.process.kill()

      await expect(namespace.run(`helm uninstall shop\n${INSTALL}`)).rejects.toThrow(
        'zookeeper.replicas was 1',
      )
      await namespace.run(`${INSTALL} --set zookeeper.formerReplicas=1`)
      const empty = await Promise.all([start(1), start(2)])
      for (const pod of empty) await says(pod, /vote\. shop-zookeeper-0\S+ does not answer\. If/)
      await start(0)
      for (const pod of empty) {
        await says(pod, /shop-zookeeper-0\S+ has data/)
        expect(await pod.passes('readinessProbe')).toBe(false)
      }
      await empty[0].exec(guide('initialize').split(' -- ')[1]!.split(' '))
      for (const pod of empty) await ready(pod)
      expect((await zk(2, 'get /kept')).stdout).toContain('precious')
    },
  )

  test(
    'chart - its pods run tasks, outlive a lost quorum and new certificates, and restore a backup',
    { tags: ['root', 'apache-zookeeper'], timeout: 600_000 },
    async ({ onTestFailed }) => {
      const namespace = await server.namespace('pods')
      await namespace.run(`${INSTALL} --set backup.keep=1\n${guide('backup-now')}`)
      let objects = await namespace.objects(KINDS)
      const serverNames = [0, 1, 2].map(i => `shop-zookeeper-${i}`)
      const hosts = serverNames.map(name => `${name}.shop-zookeeper.pods.svc.cluster.local`)
      await using sandboxes = new Sandboxes([...hosts, 'node-a', 'node-b', 'shop-gateway', 'job'])
      onTestFailed(() => void process.stderr.write(sandboxes.logs))
      const start = (workload: string, name: string) => new Pod(sandboxes, objects, workload, name).start()
      const startServer = (name: string) => start('StatefulSet/shop-zookeeper', name)
      const ready = async (...pods: Pod[]) => {
        for (const pod of pods)
          await eventually(() => pod.passes('readinessProbe'), { ...SLOWLY, what: pod.name })
      }
      const runJob = async (name: string): Promise<string> => {
        const { process } = await start(`Job/${name}`, 'job')
        expect((await process.ended).code, process.stderr).toBe(0)
        return process.stdout
      }

      const servers = await Promise.all(serverNames.map(startServer))
      await ready(...servers)
      const node = await start('Deployment/shop-nodes', 'node-a')
      await ready(node)
      const gateway = await start('Deployment/shop-gateway', 'shop-gateway')
      await ready(gateway)

      const file = (name: string, text: string): string => {
        writeFileSync(join(sandboxes.volume('client'), name), text)
        return join(sandboxes.volume('client'), name)
      }
      const trust = ['--cacert', file('ca.crt', decode(objects['Secret/shop-client'].data['ca.crt']))]
      const tokens = objects['Secret/shop-tokens'].data
      const ask = (token: string, path: string, body?: object) =>
        sandboxes.request(
          'job',
          `https://shop-gateway:8443/api/v1${path}`,
          ...trust,
          `--resolve`,
          `shop-gateway:8443:${sandboxes.addressOf('shop-gateway')}`,
          ...(token in tokens ? ['-H', `Authorization: Bearer ${decode(tokens[token])}`] : []),
          ...(body === undefined ? [] : ['-d', `@${file('body', JSON.stringify(body))}`]),
        )
      const add = async (queue: string, task: string, input: unknown): Promise<string> =>
        JSON.parse((await ask('operator', `/queues/${queue}/tasks`, { task, input })).body).id
      const resultOf = (id: string) =>
        eventually(async () => JSON.parse((await ask('operator', `/tasks/${id}/result`)).body).value, SLOWLY)

      expect(await resultOf(await add('texts', 'length', 'abc'))).toBe(3)
      expect((await ask('nobody', '/metrics')).status).toBe(401)
      expect((await ask('prometheus', '/queues/texts/pause', {})).status).toBe(403)
      const status = await node.exec(guide('kubectl exec deployment').split(' -- ')[1]!.split(' '))
      expect(status.stdout).toContain('cluster  shop')
      const anonymous = await servers[0]!.exec([
        'sh',
        '-c',
        'printf srvr | openssl s_client -quiet -connect 127.0.0.1:2281',
      ])
      expect(anonymous).toMatchObject({ stdout: '', stderr: expect.stringContaining('shop-zookeeper') })

      // A large input must outlive the disks of all nodes, and the store.
      await ask('operator', '/queues/texts/pause', {})
      const large = await add('texts', 'length', 'x'.repeat(300_000))
      await runJob('backup-now')
      const backup = /The backup is (\S+)\./.exec(await runJob('backup-now'))![1]!
      expect(readdirSync(sandboxes.volume('shop-backup'))).toEqual([backup])

      const { body: metrics } = await ask('prometheus', '/metrics')
      expect(metrics).toMatch(/^conclave_backup_age_seconds \d/m)
      for (const label of ['gateway', 'client', 'zookeeper.crt', 'quorum.crt', 'quorum-authority.crt']) {
        const { validTo } = certificateOf(objects[`Secret/shop-${label.replace('.crt', '')}`])
        expect(metrics).toContain(`{certificate="${label}"} ${Date.parse(validTo) / 1_000}\n`)
      }

      await Promise.all([servers[1]!.process.kill(), servers[2]!.process.kill()])
      for (const pod of [servers[0]!, node, gateway]) {
        await eventually(async () => !(await pod.passes('readinessProbe')), SLOWLY)
        expect([await pod.passes('startupProbe'), await pod.passes('livenessProbe')]).toEqual([true, true])
      }
      await eventually(
        async () =>
          /kind="(quorumLost|serversUnreachable)"\} [1-9]/.test((await ask('prometheus', '/metrics')).body),
        SLOWLY,
      )

      const old = objects
      await namespace.run(`${guide('secrets.generation')} --set 'nodes.command={node,worker.js}'
        ${guide('restore-now').replace('2030-01-31T091700Z', backup)}`)
      objects = await namespace.objects(KINDS)
      for (const name of ['zookeeper', 'quorum', 'gateway', 'client'].map(each => `Secret/shop-${each}`))
        expect(certificateOf(objects[name]).serialNumber).not.toBe(certificateOf(old[name]).serialNumber)
      expect(podOf(objects['StatefulSet/shop-zookeeper'])).not.toEqual(
        podOf(old['StatefulSet/shop-zookeeper']),
      )
      for (const pod of [node, gateway]) pod.updateFiles(objects)
      // One server with the old certificates and one with the new ones make a quorum.
      await ready(await startServer(serverNames[1]!), servers[0]!, node, gateway)

      expect(await node.process.terminate(120_000)).toMatchObject({ signal: null })
      const store = sandboxes.volume('shop-store')
      const values = join(store, readdirSync(store)[0]!, 'values')
      expect(readdirSync(values)).toHaveLength(1)
      rmSync(values, { recursive: true })
      await runJob('restore-now')
      const worker = await start('Deployment/shop-nodes', 'node-b')
      await ready(worker, await new Pod(sandboxes, old, 'Deployment/shop-nodes', 'node-a').start())
      await eventually(async () => (await ask('operator', '/queues/texts/resume', {})).status < 300, SLOWLY)
      expect(await resultOf(large)).toBe(300_000)
      expect(await resultOf(await add('mails', 'send', { to: 'ada' }))).toBe('sent to ada')
      expect(await worker.process.terminate(120_000)).toEqual({ code: 0, signal: null })
    },
  )
})
