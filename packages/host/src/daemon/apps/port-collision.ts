import type { PlannedApp } from '../plan/planned-app.ts'

/** How Node.js, Bun, Python, Go, Java and Windows report a taken port. */
const COLLISION = /EADDRINUSE|address (is )?already in use|only one usage of each socket address/i

/** Names the change that an app needs, if the last `output` of a failed replica shows that its port was taken. */
export function describeCollision({ settings, recipe }: PlannedApp, output: string): string | undefined {
  if (!COLLISION.test(output)) return undefined
  const read = recipe.conventions.hasChannel ? 'process.env.PORT' : 'the variable PORT'
  const change = `listen on ${read} instead of a hard-coded port`
  if (settings.listen !== undefined)
    return `its port is taken: ${change}, or run one instance with exec_mode: 'fork'`
  if (settings.port !== undefined) return `its port is taken: ${change}`
  if (settings.nodes === 1)
    return 'its port is taken: end the program that has the port, such as the same app under pm2'
  const port = /(?:EADDRINUSE.*:|port:? )(\d{2,5})\b/i.exec(output)?.[1] ?? 'PORT_NUMBER'
  return `its replicas collide on one port: ${change}, and add conclave: { listen: ${port} }`
}
