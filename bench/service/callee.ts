// `callee.js PROTOCOL` echoes calls, and sends its address to the parent.

import { loadProtocol } from './protocol.ts'

process.on('disconnect', () => process.exit())
const [protocol, require] = await loadProtocol(process.argv[2]!)
process.send!(await protocol.serve(require))
