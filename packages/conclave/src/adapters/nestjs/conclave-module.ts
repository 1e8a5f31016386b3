// Nest runs each hook module by module. Conclave must run before and after all of the app's hooks, so it imports two further
// modules. The outer module starts first and stops last, and the inner module does the opposite.

import type { ModulesContainer, Reflector } from '@nestjs/core'
import type { AnyTaskModule, ClusterClient, ConnectClusterOptions } from '@conclave/cluster'
import { describeFields, isRecord, UsageError, type Logger, type RetiredOptions } from '@conclave/core'
import { connectCluster, type WithAnyLogger, type WithDefaultConnect } from '@conclave/host/connect/connect'
import { AppLifecycle } from './app-lifecycle.ts'
import { ConclaveHealthIndicator } from './health-indicator.ts'
import { loadNest } from './load-nest.ts'

const SIGNAL_OPTIONS = ['closeOnSignal', 'shutdownTimeoutMs'] as const

const OPTIONS = Symbol('the options of ConclaveModule')
const OUTER_HOOKS = Symbol('the outer hooks of ConclaveModule')
const INNER_HOOKS = Symbol('the inner hooks of ConclaveModule')

/** A connection that a test has supplied with `overrideProvider` stays open. */
const ownConnections = new WeakSet<ClusterClient>()

/** The connection of a Nest application. */
export type Conclave<Tasks = AnyTaskModule> = ClusterClient<Tasks>

/** The injection token of the connection. It is also the type, so `constructor(private cluster: Conclave)` needs no `@Inject`. */
export const Conclave = class Conclave {} as unknown as abstract new () => ClusterClient

/** The options of `connectCluster`, without those for signals. By default, `logger` passes warnings and errors to Nest. */
export type ConclaveModuleOptions = WithAnyLogger<
  WithDefaultConnect<Omit<ConnectClusterOptions, 'closeOnSignal' | 'shutdownTimeoutMs'>>
> &
  RetiredOptions<'connection'>

/** The options of `ConclaveModule.forRootAsync`, as in Nest's own modules. */
export interface ConclaveModuleAsyncOptions {
  /** The modules that export the providers of `inject`. */
  readonly imports?: readonly unknown[] | undefined
  /** The providers that `useFactory` receives, in this order. */
  readonly inject?: readonly unknown[] | undefined
  /** Returns the options of the connection. */
  readonly useFactory: (...injected: never[]) => ConclaveModuleOptions | Promise<ConclaveModuleOptions>
}

/**
 * A global module that provides `Conclave` and `ConclaveHealthIndicator`, and serves `@QueueHandler` and `@OncePerCluster`. Import it
 * once. It connects before the app's providers are created, and disconnects after their last shutdown hook.
 */
export class ConclaveModule {
  /** Connects with these options. */
  static forRoot(options: ConclaveModuleOptions = {}): { readonly module: typeof ConclaveModule } {
    return ConclaveModule.forRootAsync({ useFactory: () => options })
  }

  /** Takes the options from other providers, such as `ConfigService`. Throws `UsageError`. */
  static forRootAsync(options: ConclaveModuleAsyncOptions): { readonly module: typeof ConclaveModule } {
    if (typeof options?.useFactory !== 'function')
      throw new UsageError('forRootAsync needs the function useFactory')
    const { imports = [], inject = [], useFactory } = options
    const { ModulesContainer, Reflector } = loadNest().core
    const outer = {
      provide: OUTER_HOOKS,
      inject: [AppLifecycle, ModulesContainer, Reflector],
      useFactory: outerHooks,
    }
    const inner = { provide: INNER_HOOKS, inject: [AppLifecycle, ModulesContainer], useFactory: innerHooks }
    const definition = {
      module: ConclaveModule,
      global: true,
      imports: [
        ...imports,
        { module: ConclaveOuterModule, providers: [outer] },
        { module: ConclaveInnerModule, providers: [inner] },
      ],
      providers: [
        { provide: OPTIONS, inject, useFactory },
        { provide: Conclave, inject: [OPTIONS, ModulesContainer], useFactory: connect },
        {
          provide: AppLifecycle,
          inject: [Conclave, ModulesContainer],
          useFactory: (cluster: ClusterClient, modules: ModulesContainer) =>
            new AppLifecycle(cluster, ownConnections.has(cluster), modules),
        },
        {
          provide: ConclaveHealthIndicator,
          inject: [Conclave, AppLifecycle],
          useFactory: (cluster: ClusterClient, app: AppLifecycle) =>
            new ConclaveHealthIndicator(cluster, app),
        },
      ],
      exports: [Conclave, ConclaveHealthIndicator, AppLifecycle],
    }
    return definition
  }
}

/** These modules must not be global, because NestJS 12 assigns its own priority to global modules. */
class ConclaveOuterModule {}
class ConclaveInnerModule {}

async function connect(options: ConclaveModuleOptions, modules: ModulesContainer): Promise<ClusterClient> {
  if ([...modules.values()].filter(({ providers }) => providers.has(OPTIONS)).length > 1)
    throw new UsageError('ConclaveModule is global, so call its forRoot only once, in the root module')
  if (!isRecord(options as unknown))
    throw new UsageError('ConclaveModule takes an object of options, such as { connect: url }')
  const refused = SIGNAL_OPTIONS.find(name => Reflect.get(options, name) !== undefined)
  if (refused !== undefined)
    throw new UsageError(`ConclaveModule has no option ${refused}: call app.enableShutdownHooks() instead`)
  const { logger = nestLogger() } = options
  const cluster = await connectCluster({ ...options, logger })
  ownConnections.add(cluster)
  return cluster
}

function outerHooks(app: AppLifecycle, modules: ModulesContainer, reflector: Reflector): object {
  moveModuleOf(OUTER_HOOKS, modules, Infinity)
  return { onModuleInit: () => app.beforeInit(reflector), onApplicationShutdown: () => app.afterShutdown() }
}

function innerHooks(app: AppLifecycle, modules: ModulesContainer): object {
  moveModuleOf(INNER_HOOKS, modules, -1)
  return {
    onModuleInit: () => app.afterInit(),
    onApplicationBootstrap: () => app.afterBootstrap(),
    onModuleDestroy: () => app.beforeShutdown(),
  }
}

function moveModuleOf(provider: symbol, modules: ModulesContainer, rank: number): void {
  for (const module of modules.values())
    if (module.providers.has(provider)) Object.assign(module, { distance: rank, hooksPriority: rank })
}

/** Nest prints all levels by default, so this leaves out the chatty ones. */
function nestLogger(): Logger {
  const logger = new (loadNest().common.Logger)('Conclave')
  return {
    log(level, message, fields) {
      if (level === 'warn' || level === 'error') logger[level](message + describeFields(fields))
    },
  }
}
