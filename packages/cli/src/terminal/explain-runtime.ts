import { codeOf } from '@conclave/core'

const NEEDS_WASM = 'this command needs WebAssembly'

/** Explains an error of Node.js itself that can strike any command. Returns `undefined` for all other errors. */
export function explainRuntimeError(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined
  if (codeOf(error) === 'ENOENT' && (error as NodeJS.ErrnoException).syscall === 'uv_cwd') {
    const folder = ['the working folder', process.env['PWD']].filter(Boolean).join(' ')
    return `${folder} has been deleted or replaced; enter it again with cd, or go to another folder`
  }
  // V8 gives these errors no code.
  if (error.name === 'ReferenceError' && error.message.startsWith('WebAssembly'))
    return `${NEEDS_WASM}, but Node.js has turned it off; remove --jitless from its flags and from NODE_OPTIONS`
  if (error.name === 'RangeError' && /^WebAssembly.*allocate/.test(error.message))
    return `${NEEDS_WASM}, which cannot reserve its address space; raise 'ulimit -v', or LimitAS under systemd`
  return undefined
}
