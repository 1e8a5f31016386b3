// A quorum queue of RabbitMQ, which syncs a message before it confirms it.

import { librariesOf } from '../../dist/queues/harness/install.js'
import { SLOTS } from '../../dist/queues/harness/system.js'
import { timed } from '../../dist/queues/timed.js'

const amqp = librariesOf('queue-peers')('amqplib')

const QUEUE = 'bench'

const connectionTo = address =>
  amqp.connect(`amqp://127.0.0.1:${JSON.parse(address).port}`, { noDelay: true })

export async function work(address) {
  const channel = await (await connectionTo(address)).createChannel()
  await channel.assertQueue(QUEUE, { durable: true, arguments: { 'x-queue-type': 'quorum' } })
  await channel.prefetch(SLOTS)
  await channel.consume(QUEUE, message => {
    const running = timed(JSON.parse(message.content))
    if (running === undefined) channel.ack(message)
    else void running.then(() => channel.ack(message))
  })
}

export async function connect(address) {
  const channel = await (await connectionTo(address)).createConfirmChannel()
  return {
    add: (_task, input) =>
      new Promise((resolve, reject) => {
        const content = Buffer.from(JSON.stringify(input))
        channel.sendToQueue(QUEUE, content, { persistent: true }, error =>
          error ? reject(error) : resolve(),
        )
      }),
  }
}
