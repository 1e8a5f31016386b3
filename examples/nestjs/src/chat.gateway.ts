import { MessageBody, SubscribeMessage, WebSocketGateway, WebSocketServer } from '@nestjs/websockets'
import { Conclave } from 'conclave/nestjs'
import { createAdapter } from 'conclave/socket.io'
import type { Server } from 'socket.io'

@WebSocketGateway({ transports: ['websocket'] })
export class ChatGateway {
  @WebSocketServer() private readonly server!: Server

  constructor(private readonly cluster: Conclave) {}

  afterInit(server: Server): void {
    server.adapter(createAdapter(this.cluster))
  }

  @SubscribeMessage('say')
  say(@MessageBody() line: string): void {
    this.server.emit('said', line)
  }

  @SubscribeMessage('count')
  async count(): Promise<number> {
    return (await this.server.fetchSockets()).length
  }
}
