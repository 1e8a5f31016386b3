const PRELOAD = /^(?:-r|--require|--import)(?:=(.*))?$/
const TSX = /^tsx($|\/)|[\\/]node_modules[\\/]tsx[\\/]/

/**
 * A thread inherits the flags of its process. This returns the flags for a thread whose TypeScript is compiled already, because tsx may
 * have gone with the installation. It returns `undefined` if the process does not preload tsx. A thread accepts few other flags.
 */
export function preloadsWithoutTsx(execArgv: readonly string[]): string[] | undefined {
  const preloads = execArgv.flatMap((word, at) => {
    const match = PRELOAD.exec(word)
    return match === null ? [] : [{ flag: word.split('=')[0]!, module: match[1] ?? execArgv[at + 1] ?? '' }]
  })
  const others = preloads.filter(({ module }) => !TSX.test(module))
  return others.length === preloads.length ? undefined : others.flatMap(({ flag, module }) => [flag, module])
}

/** Whether this import of a thread is Conclave's loader of TypeScript, or tsx itself. */
export function isTypeScriptLoader(module: string): boolean {
  return module.endsWith('/api/modules/typescript-loader.js') || TSX.test(module)
}
