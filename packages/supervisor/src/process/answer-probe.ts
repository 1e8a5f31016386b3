import { request, type ClientRequest } from 'node:http'

/** Finds out whether a replica answers `HEAD /`, with any status. The request has no timeout, because a first response may be slow. */
export class AnswerProbe {
  #request: ClientRequest | undefined
  #hasAnswered = false

  /** Returns whether the replica has answered. Until then, it keeps one request open. */
  poll(host: string, port: number): boolean {
    if (this.#hasAnswered) return true
    this.#request ??= request({ host, port, method: 'HEAD', path: '/', agent: false })
      .on('response', response => {
        this.#hasAnswered = true
        response.resume()
      })
      // A response that Node.js cannot parse is an answer too.
      .on(
        'error',
        ({ code }: NodeJS.ErrnoException) => (this.#hasAnswered ||= code?.startsWith('HPE_') === true),
      )
      .on('close', () => (this.#request = undefined))
      .end()
    return false
  }

  close(): void {
    this.#request?.destroy()
  }
}
