// Groups the project by area: a change of one path can break the tests of its areas.

/**
 * Each area lists the starts of its paths, sources first and then tests. A path may be in several areas.
 * A package's tests count as the same path in its `src`.
 */
// prettier-ignore
export const AREAS = {
  server: `packages/{core,protocol,server}/ bench/{server,soak}/ test/server/ test/conclave/{server-,damage,zk}`,
  client: `packages/{core,protocol,client}/ bench/client/ test/client/ test/hub/{keep-trying,outages,shed-load}`,
  recipes: `packages/recipes/ packages/conclave/src/{recipes,adapters}/ packages/cli/src/guard/ bench/{recipes,topics}/
    test/recipes/ test/conclave/{config,guard,lock-,socket-io/} test/hub/topic`,
  launcher: `packages/launcher/{,src/ensemble/} test/conclave/{apache,company,embedded,ensemble,full-disk,install,one-owner,secured,stand-in}
    test/deploy/secure-ensemble/`,
  nodes: `packages/cluster/src/{base,calls,connect,dispatch,jobs,node,partitions,run}/ bench/cluster/
    packages/host/src/{base,connect,local-cluster,modules,test-cluster,windows}/ packages/conclave/src/adapters/
    packages/cluster/{README,package,tsconfig,src/index,src/support/}
    test/cluster/{calls,jobs,node,run,support}/ test/conclave/{node-,shutdown-,task-code,test-cluster} test/install/nestjs`,
  queues: `packages/cluster/src/{base,queues,schedules,support}/ bench/{queues,steps}/
    test/cluster/{handlers,queues}/ test/conclave/{queue-,task-history,waiting} test/docs/bullmq/ test/hub/{absent,batches,many-}`,
  storage: `packages/cluster/src/{operations,storage}/ packages/host/src/s3/
    test/cluster/{operations,storage}/ test/conclave/store test/deploy/backups test/hub/backups`,
  programs: `packages/supervisor/ packages/cluster/src/fleet/ packages/host/src/daemon/ packages/cli/src/{agents,ecosystem,commands/up,commands/restart}/
    bench/programs/ deploy/programs/ test/cluster/agent/ test/conclave/{ecosystem/,probes} test/deploy/{bake-,deployments,gunicorn,pm2,programs}`,
  services: `packages/discovery/ bench/{service,shards}/ deploy/service/ test/cluster/agent/{reach,shards} test/hub/shards
    test/conclave/{http-check,replica-calls/,services} test/deploy/{listen-address,private-routes,replica-health,service-}`,
  registry: `packages/registry/ bench/registry/ test/registry/`,
  hub: `packages/hub/ packages/{client,cluster}/src/hub/ packages/cli/src/commands/hub/ bench/hub/ deploy/hub/
    test/{guarantees,hub}/ test/deploy/{hub,three-hubs}`,
  machines: `packages/hub/src/{ensemble,health,peers}/ packages/cli/src/systemd/ bench/machines/ docs/guides/three-machines
    test/hub/{machine-events,sick-machines/} test/conclave/freeze test/deploy/{balancer,frozen-,production,support/,systemd,three-machines}`,
  commands: `packages/{cli,conclave,host}/ test/conclave/`,
  dashboard: `packages/{dashboard,gateway}/ packages/host/src/lessons/ deploy/monitoring/ test/gateway/ test/deploy/{alerts,monitoring}`,
  containers: `packages/launcher/src/ensemble/ deploy/{.,Dockerfile,README,compose/,helm/} bench/chart/
    docs/guides/{kubernetes,without-a-hub/kubernetes} test/deploy/support/{api-server,kubelet,pod,sandboxes}
    test/deploy/{chart,compose,guides,image,kubernetes/,platforms}`,
  docs: `docs/ README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md scripts/reference test/docs/`,
  examples: `examples/ bench/search/ test/examples/ test/install/nestjs-example`,
  install: `package.json package-lock.json LICENSE bin/ scripts/{assemble,bundle,jars,manual,pack} test/install/`,
  releases: `packages/conclave/src/entries/ scripts/releases test/releases/`,
  tooling: `. tsconfig vitest scripts/ packages/testing/ bench/ test/{architecture/,package,support/,testing/}`,
}

const STARTS = Object.entries(AREAS).map(([name, text]) => ({ name, starts: startsIn(text) }))

export function startsIn(text) {
  return text.split(/\s+/).flatMap(word => {
    const [, before, choices, after] = /^(.*)\{(.*)\}(.*)$/.exec(word) ?? [word, word, '', '']
    return choices.split(',').map(choice => before + choice + after)
  })
}

/** Returns the names of a path's areas. The area with the most specific match comes first. */
export function areasOf(path) {
  const source = path.replace(/^(packages\/[^/]+)\/test\//, '$1/src/')
  const lengthOf = starts => Math.max(...starts.map(start => (source.startsWith(start) ? start.length : 0)))
  return STARTS.map(({ name, starts }) => ({ name, length: lengthOf(starts) }))
    .filter(({ length }) => length > 0)
    .sort((a, b) => b.length - a.length)
    .map(({ name }) => name)
}
