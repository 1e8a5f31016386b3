/** A module for NestJS 11 and 12, with decorators for queue handlers and cron jobs. Needs `@nestjs/common` and `@nestjs/core`. */
export {
  Conclave,
  ConclaveModule,
  type ConclaveModuleAsyncOptions,
  type ConclaveModuleOptions,
} from '../adapters/nestjs/conclave-module.ts'
export { OncePerCluster, QueueHandler, type QueueHandlerOptions } from '../adapters/nestjs/decorators.ts'
export { type ConclaveHealth, ConclaveHealthIndicator } from '../adapters/nestjs/health-indicator.ts'
