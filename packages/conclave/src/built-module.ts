import { shippedFile } from '@conclave/core'

/**
 * Returns the URL of a built module of this package, for a separate process or thread. Node.js 20 cannot run the
 * sources, so this is the built module even if the caller runs from its sources.
 */
export function builtModule(name: string): URL {
  return shippedFile(`the module ${name}`, () => new URL(`../dist/${name}.js`, import.meta.url))
}
