// Wine refuses TCP keep-alive, which fails a connection.

const { Socket } = require('node:net')

const { connect } = Socket.prototype
Socket.prototype.setKeepAlive = function () {
  return this
}
Socket.prototype.connect = function (...args) {
  const flag = Object.getOwnPropertySymbols(this).find(({ description }) => description === 'kSetKeepAlive')
  if (flag !== undefined) this[flag] = false
  return connect.apply(this, args)
}
