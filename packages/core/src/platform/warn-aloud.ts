import { silentLogger, type LogFields, type Logger } from '../logger.ts'

/** Warns even if the program has no logger. @internal */
export function warnAloud(logger: Logger, message: string, fields?: LogFields): void {
  if (logger === silentLogger) process.emitWarning(message, 'ConclaveWarning')
  else logger.log('warn', message, fields)
}
