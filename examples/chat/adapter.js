import { randomUUID } from 'node:crypto'
import { GroupMembership } from 'conclave/recipes'
import { ClusterAdapter } from 'socket.io-adapter'

/** Returns a Socket.IO adapter whose namespaces share one topic. */
export async function topicAdapter(cluster, name) {
  const topic = cluster.topic(name)
  const adapters = new Map()
  const onMessage = ({ namespace, to, packet }) => {
    const adapter = adapters.get(namespace)
    if (to === undefined) adapter?.onMessage(decode(packet))
    else if (to === adapter?.uid) adapter.onResponse(decode(packet))
  }
  // Close the transports after a gap, so that each browser reconnects, and knows that it has missed events.
  const onMissed = () => {
    for (const { nsp } of adapters.values()) for (const socket of nsp.sockets.values()) socket.conn.close()
  }
  await topic.subscribe(onMessage, { onMissed })

  // A group counts the replicas without heartbeat messages, so an idle chat writes nothing.
  const replicas = new GroupMembership(cluster.zk, `/socket.io/${name}`, { id: randomUUID() })
  await replicas.start()

  // Log failures here, because Socket.IO swallows them.
  const send = async (message, to) => {
    try {
      await topic.publish({ namespace: message.nsp, to, packet: encode(message) })
    } catch (error) {
      console.error(`an event may not have reached the other replicas: ${error.message}`)
    }
  }
  return class extends ClusterAdapter {
    init = () => void adapters.set(this.nsp.name, this)
    close = () => void adapters.delete(this.nsp.name)
    doPublish = message => send(message)
    doPublishResponse = (to, response) => send(response, to)
    serverCount = async () => replicas.members.size
  }
}

// Events may contain binary data, which JSON lacks. So each string starts with a letter for its type.
const encode = message =>
  JSON.stringify(message, function (key, value) {
    const isBinary = this[key] instanceof Uint8Array || this[key] instanceof ArrayBuffer
    if (isBinary) return `b${Buffer.from(this[key]).toString('base64')}`
    return typeof value === 'string' ? `s${value}` : value
  })
const decode = packet =>
  JSON.parse(packet, (_, value) => {
    if (typeof value !== 'string') return value
    return value[0] === 'b' ? Buffer.from(value.slice(1), 'base64') : value.slice(1)
  })
