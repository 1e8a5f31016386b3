import * as common from '@nestjs/common'
import * as core from '@nestjs/core'

/** Under Jest, the CommonJS entry loads Conclave outside the test's sandbox, and leaves its own module here. */
const SANDBOX_MODULE = Symbol.for('conclave.sandboxModule')

/** Returns the application's own instance of NestJS, whose classes are its injection tokens. */
export function loadNest(): { readonly common: typeof common; readonly core: typeof core } {
  const sandbox = Reflect.get(globalThis, SANDBOX_MODULE) as NodeJS.Module | undefined
  if (sandbox === undefined) return { common, core }
  const load = <Exports>(name: string): Exports => sandbox.require(name) as Exports
  return { common: load('@nestjs/common'), core: load('@nestjs/core') }
}
