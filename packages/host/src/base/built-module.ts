import { shippedFile } from '@conclave/core'

/**
 * Returns the URL of a built module of this package, for a separate process or thread. Node.js 20 cannot run the
 * sources, so this is the built module even if the caller runs from its sources.
 */
export function builtModule(name: string): URL {
  return shippedFile(`the module ${name}`, () => new URL(`../../dist/${name}.js`, import.meta.url))
}

/** Returns the URL of a bundled program. They all lie in the package `conclave`, where a running agent finds them after an upgrade. */
export function builtProgram(name: string): URL {
  return shippedFile(
    `the module program/${name}`,
    () => new URL(`../../../conclave/dist/program/${name}.js`, import.meta.url),
  )
}
