// A worker of a peer, or one with Conclave's handlers. Arguments: the `client` and the `address` of a `Deployment`.

// Only an orderly exit writes a CPU profile.
process.once('SIGTERM', () => process.exit())

const [client = '', address = ''] = process.argv.slice(2)
const { work } = (await import(client)) as { work: (address: string) => Promise<void> }
await work(address)
console.log('ready')
