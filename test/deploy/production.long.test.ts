import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { blockOf } from './support/guides.ts'
import { Sandboxes } from './support/sandboxes.ts'

const SERVERS = ['zk1', 'zk2', 'zk3']
const SLOWLY = { everyMs: 1_000, timeoutMs: 180_000 }

const guide = (text: string): string => blockOf('without-a-hub', text)

test(
  "production - the guide's commands lead to a cluster with a backup",
  { tags: ['root', 'apache-zookeeper'] },
  async ({ onTestFailed }) => {
    await using sandboxes = new Sandboxes([...SERVERS, 'node', 'me'])
    onTestFailed(() => void process.stderr.write(sandboxes.logs))
    const writable = (host: string, target: string) => ({
      source: sandboxes.volume(host + target),
      target,
      isWritable: true,
    })
    const home = writable('me', '/home')
    const run = async (script: string): Promise<string> => {
      const prelude = 'cd /home; conclave() { node /app/node_modules/conclave/bin/conclave.js "$@"; }\n'
      const shell = sandboxes.start('me', {
        image: 'node',
        command: ['sh', '-ec', prelude + script],
        env: {},
        mounts: [home, writable('me', '/var/tmp')],
      })
      await shell.ended
      return shell.stdout + shell.stderr
    }
    await run(guide('ensemble init'))

    // The test of secure ensembles runs `install.sh`.
    for (const host of SERVERS) {
      const main = 'java -cp "lib/*" org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/zoo.cfg'
      sandboxes.start(host, {
        image: 'zookeeper',
        command: [
          'sh',
          '-ec',
          `cp /etc/zookeeper/myid /var/lib/zookeeper; exec bash /etc/zookeeper/run-server.sh ${main}`,
        ],
        env: {},
        mounts: [
          { source: join(home.source, 'ensemble', host), target: '/etc/zookeeper' },
          writable(host, '/var/lib/zookeeper'),
          writable(host, '/tmp'),
        ],
      })
    }
    const [, command] = /^ExecStart=\/usr\/bin\/(.*)/m.exec(guide('[Service]'))!
    sandboxes.start('node', {
      image: 'node',
      // This loop stands for `Restart=always`.
      command: ['sh', '-c', `while :; do ${command}; done`],
      env: {},
      mounts: [
        { source: join(home.source, 'ensemble/client'), target: '/etc/conclave/client' },
        writable('node', '/var/tmp'),
      ],
    })
    await eventually(async () => /^leader +node-/m.test(await run(guide('conclave status'))), SLOWLY)

    expect(guide('tokens add')).toBe(blockOf('monitoring', 'tokens add'))
    const [variable] = guide('conclave status').split('\n')
    const output = await run(`${variable}\n${guide('conclave backup')}`)
    expect(output).toContain("Saved cluster 'shop'")
    expect(output).toContain('Checked 3 servers')
    expect(readdirSync(home.source)).toContainEqual(expect.stringMatching(/^shop-\d\d\.backup$/))
  },
)
