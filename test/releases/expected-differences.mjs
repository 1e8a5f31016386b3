// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty this list when you start the next version.

/** @type {readonly { file: string, test: string, reason: string }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/cluster/agent/stable-port.test.ts',
    test: 'stable port - logs its last failures at a stop',
    reason: 'An agent without replicas closes its port, instead of answering with 503.',
  },
  {
    file: 'test/cluster/agent/stable-port.test.ts',
    test: 'stable port - explains a program that ignores PORT, and a port that is in use',
    reason: 'The error responses of the port say "replica" instead of "copy".',
  },
  {
    file: 'test/gateway/browser.test.ts',
    test: 'overview - a node can be drained, and the cluster scaled',
    reason: 'The dashboard asks for a confirmation before it removes a target.',
  },
  {
    file: 'test/gateway/buttons.test.ts',
    test: 'overview - the secret can be rotated, and a host drained',
    reason: 'The dashboard asks for a confirmation before it drains a host.',
  },
  {
    file: 'test/gateway/http.test.ts',
    test: 'errors - a wrong parameter is named in one line',
    reason: "The detail has plain words instead of Zod's message. It still starts with the parameter's name.",
  },
  {
    file: 'test/gateway/programs.test.ts',
    test: 'programs - the overview shows, scales and restarts a service without a queue',
    reason:
      "The dashboard asks for a confirmation before a restart, and the leader's replacement leads after it.",
  },
  {
    file: 'test/hub/async-context.test.ts',
    test: 'async context - leaks from no handler, batch, step or listener',
    reason: "A task's handler sees what its own `started` listener has entered, as 0.6.0 programs expect.",
  },
]
