// Runs released programs in Java and Go against Conclave: `npm run test:foreign`. Maven and Go fetch their libraries, and the
// results go to `.cache/foreign`. Further arguments go to vitest.

import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const sources = join(root, 'test/registry/foreign')
const cache = join(root, '.cache/foreign')
const LIST_LIBRARIES = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath'

const TOOLCHAINS = [
  {
    tag: 'java',
    needs: 'Maven and JDK 25',
    runs: "Spring Cloud, Netflix's Eureka server and Kafka",
    probes: [
      ['mvn', '--version'],
      ['javac', '--version'],
    ],
    build() {
      for (const profile of ['consul', 'eureka', 'zookeeper'])
        buildJava(profile, 'spring/Service.java', [`-P${profile}`])
      buildJava('eureka-server', 'spring/EurekaServer.java', ['-Peureka-server'])
      buildJava('kafka', 'kafka/KafkaUser.java', [])
    },
  },
  {
    tag: 'go',
    needs: 'Go',
    runs: "gRPC and Consul's Go client",
    probes: [['go', 'version']],
    build: () => run('go', ['build', '-buildvcs=false', '-o', `${cache}/go/`, './...'], join(sources, 'go')),
  },
]

function run(command, args, cwd = root) {
  const { status } = spawnSync(command, args, { cwd, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

function buildJava(name, file, profiles) {
  const [source, folder] = [join(sources, file), join(cache, name)]
  const [pom, libraries] = [join(source, '../pom.xml'), join(folder, 'libraries')]
  mkdirSync(folder, { recursive: true })
  if (!existsSync(libraries) || statSync(libraries).mtimeMs < statSync(pom).mtimeMs) {
    console.log(`Fetching the libraries of ${name}`)
    run('mvn', [
      '-B',
      '-q',
      '-f',
      pom,
      ...profiles,
      LIST_LIBRARIES,
      '-Dmdep.regenerateFile',
      `-Dmdep.outputFile=${libraries}`,
    ])
  }
  run('javac', [
    '-J-XX:TieredStopAtLevel=1',
    '-parameters',
    '-proc:none',
    '--release=25',
    '-cp',
    readFileSync(libraries, 'utf8'),
    '-d',
    folder,
    source,
  ])
}

const missing = TOOLCHAINS.filter(({ probes }) =>
  probes.some(([command, ...args]) => spawnSync(command, args).status !== 0),
)
process.on('exit', () => {
  for (const { needs, runs } of missing) console.log(`Left out: ${runs}. These tests need ${needs}.`)
})
if (missing.length === TOOLCHAINS.length) process.exit(1)
for (const toolchain of TOOLCHAINS) if (!missing.includes(toolchain)) toolchain.build()
run(process.execPath, [
  'node_modules/vitest/vitest.mjs',
  'run',
  '--config',
  'test/registry/foreign/vitest.config.ts',
  ...missing.map(({ tag }) => `--tags-filter=!${tag}`),
  ...process.argv.slice(2),
])
