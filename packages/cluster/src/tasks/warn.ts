import { silentLogger, type LogFields, type Logger } from '@conclave/core'

/** Tells the programmer of a mistake, even if the program has no logger. */
export function warn(logger: Logger, message: string, fields?: LogFields): void {
  if (logger === silentLogger) process.emitWarning(message, 'ConclaveWarning')
  else logger.log('warn', message, fields)
}
