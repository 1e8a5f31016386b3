// The agent of the benchmark's cluster. Its arguments are the connect string, the number of nodes, and optionally a command.
import { fileURLToPath } from 'node:url'
import { startAgent } from '@conclave/cluster'

const [connect, nodes, ...command] = process.argv.slice(2)
const agent = await startAgent({
  connect: connect!,
  cluster: 'bench',
  nodes: Number(nodes),
  ...(command.length > 0
    ? { command }
    : { program: fileURLToPath(new URL('./node.js', import.meta.url)), args: [connect!] }),
  healing: { stableMs: 0, maxLaunchesPerMinute: 1_000 },
})
process.once('SIGTERM', () => void agent.close())
