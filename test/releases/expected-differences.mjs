// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty this list when you start the next version.

/** @type {readonly { file: string, test: string, reason: string }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/gateway/http.test.ts',
    test: 'errors - a wrong parameter is named in one line',
    reason: "The detail has plain words instead of Zod's message. It still starts with the parameter's name.",
  },
  {
    file: 'test/hub/async-context.test.ts',
    test: 'async context - leaks from no handler, batch, step or listener',
    reason: "A task's handler sees what its own `started` listener has entered, as 0.6.0 programs expect.",
  },
]
