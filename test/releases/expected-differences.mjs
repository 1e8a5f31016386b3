// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty both lists when you start the next version.

/**
 * Messages for people that this build words differently, as pairs of old and new source text. The stage replaces them in the
 * release's test files, so that those tests keep their other assertions.
 *
 * @type {readonly (readonly [string, string])[]}
 */
export const REWORDED_TEXTS = [['Replica 1 on .* is unready', 'web.1 on .* is unready']]

/** @type {readonly { file: string, test: string, reason: string, mayPass?: true }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/cluster/storage/value-encoding.test.ts',
    test: 'types - say in which form a value arrives, and list the names for a misspelt task',
    reason:
      '`cluster.service` returns a subtype of `ShardedService`, and the test demands exactly that type.',
  },
  {
    file: 'test/cluster/queues/deadlocks.test.ts',
    test: 'deadlocks a task module with its own copy of the package lends its slot too',
    reason:
      'The test copies the dependencies of `@conclave/cluster` by hand, and so misses `@conclave/supervisor`.',
  },
]
