// The parts of NestJS that the module uses. The build has no NestJS, and the tests run against the real one.

declare module '@nestjs/common' {
  export class Logger {
    constructor(context: string)
    warn(message: string): void
    error(message: string): void
  }
}

declare module '@nestjs/core' {
  export interface InstanceWrapper {
    readonly instance: unknown
    readonly isTransient: boolean
    isDependencyTreeStatic(): boolean
  }
  export interface Module {
    /** Nest starts the most distant modules first, and shuts them down last. */
    distance: number
    /** NestJS 12 compares this first. */
    hooksPriority?: number
    readonly name: string
    readonly providers: ReadonlyMap<unknown, InstanceWrapper>
    readonly controllers: ReadonlyMap<unknown, InstanceWrapper>
  }
  export class ModulesContainer extends Map<string, Module> {}
  export class Reflector {
    get(key: string, target: unknown): unknown
  }
}
