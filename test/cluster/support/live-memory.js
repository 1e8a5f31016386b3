// Load it with `--expose-gc --import`, so that the main thread answers the threads of tasks.
import { once } from 'node:events'
import { BroadcastChannel, isMainThread } from 'node:worker_threads'

const NAME = 'live memory'

function liveBytesOfThread() {
  // The second collection waits until the first has freed its buffers.
  globalThis.gc()
  globalThis.gc()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/** What this thread and the main thread hold. The resident size would add the garbage of the moment. */
export async function liveBytes() {
  const channel = new BroadcastChannel(NAME)
  channel.postMessage('ask')
  const [{ data }] = await once(channel, 'message')
  channel.close()
  return data + liveBytesOfThread()
}

if (isMainThread && globalThis.gc) {
  const channel = new BroadcastChannel(NAME)
  channel.addEventListener('message', () => channel.postMessage(liveBytesOfThread()))
  channel.unref()
}
