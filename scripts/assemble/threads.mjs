// A bundler leaves the files of threads behind. So the code contains a copy of each thread that a worker of a hub can start.

import { join, posix } from 'node:path'
import { build } from 'esbuild'
import { modules, withoutSideEffects } from '../bundle.mjs'
import { root } from '../workspaces.mjs'
import { specifierOf } from './specifiers.mjs'

const THREADS = [
  'client/dist/heartbeat/heartbeat-worker.js',
  'cluster/dist/node/handlers/watchdog/watchdog-thread.js',
  'cluster/dist/run/task-thread.js',
]

/** Adds the folder `threads` to `files`. Their calls of `shippedFile` fall back to it. */
export async function addThreadCopies(files) {
  for (const [index, thread] of THREADS.entries()) {
    const name = posix.basename(thread)
    const call = new RegExp(`shippedFile\\d*\\([^;]*?${posix.parse(name).name}\\.c?js"[^;]*\\)(?=;)`)
    const callers = [...files].filter(([path, code]) => !path.startsWith('threads/') && call.test(code))
    if (callers.length === 0) throw new Error(`No call of shippedFile names ${name}.`)
    for (const [path, code] of callers) {
      const header = `import fileOrCopy${index} from '${specifierOf(`threads/${name}`, path)}';\n`
      files.set(path, header + code.replace(call, `fileOrCopy${index}(() => $&)`))
    }
    // Without a name, each line of a stack would contain the whole URL.
    files.set(`threads/${name}`, moduleWith(`${await programOf(thread)}//# sourceURL=conclave/${name}`))
  }
}

function moduleWith(program) {
  return `export default function fileOrCopy(locate) {
  try {
    return locate()
  } catch {
    const program = ${JSON.stringify(program)}
    return new URL('data:text/javascript;base64,' + Buffer.from(program).toString('base64'))
  }
}
`
}

async function programOf(thread) {
  const { outputFiles } = await build({
    entryPoints: [join(root, 'packages', thread)],
    alias: modules,
    write: false,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    minify: true,
    keepNames: true,
    lineLimit: 200,
    logLevel: 'warning',
    plugins: [withoutSideEffects],
  })
  return outputFiles[0].text
}
