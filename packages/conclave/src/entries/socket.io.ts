/** An adapter that passes Socket.IO's events between replicas. It works with `socket.io` 4.8 and later. */
export {
  createAdapter,
  type SocketIoAdapter,
  type SocketIoAdapterOptions,
} from '../adapters/socket-io/create-adapter.ts'
