const unheard = new Set<object>()

function onBeforeExit(): void {
  process.exitCode ||= 1
}

/**
 * Lets the process exit with 1 if it runs out of work. A supervisor does not restart a worker that exits with 0. Returns the
 * function that withdraws this.
 */
export function failExit(): () => void {
  const failure = {}
  if (unheard.add(failure).size === 1) process.on('beforeExit', onBeforeExit)
  return () => {
    if (unheard.delete(failure) && unheard.size === 0) process.off('beforeExit', onBeforeExit)
  }
}
