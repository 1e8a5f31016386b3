// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty both lists when you start the next version.

/**
 * Messages for people that this build words differently, as pairs of old and new source text. The stage replaces them in the
 * release's test files, so that those tests keep their other assertions.
 *
 * @type {readonly (readonly [string, string])[]}
 */
export const REWORDED_TEXTS = [
  ['the agent kills a node that froze', 'the agent kills a replica that froze'],
  ['the agent replaces a copy', 'the agent replaces a replica'],
  ['has ended: .*ENOENT', 'has failed: .*ENOENT'],
  ['no copy is healthy', 'no replica is healthy'],
  ['Fewest copies', 'Fewest replicas'],
  ['Most copies', 'Most replicas'],
  ['in the place of one that ended', 'as a replacement'],
  ['copies ready', 'replicas ready'],
  ['the copies have the rights', 'the replicas have the rights'],
]

/** @type {readonly { file: string, test: string, reason: string, mayPass?: true }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/cluster/agent/stable-port.test.ts',
    test: 'stable port - logs its last failures at a stop',
    reason:
      'An agent without replicas closes its port, instead of answering with 503. The request races that close.',
    mayPass: true,
  },
  {
    file: 'test/conclave/cluster-commands.test.ts',
    test: 'top - without a terminal, it prints the figures of all nodes once',
    reason:
      'The test races the grace period of a task that an earlier test has cancelled. That period is unchanged.',
    mayPass: true,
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
