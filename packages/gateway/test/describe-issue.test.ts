import { expect, test } from 'vitest'
import { z } from 'zod'
import { describeIssue, withoutImpliedBounds } from '../src/http/describe-issue.ts'

test.for([
  [z.int().min(1), 0, 'must be at least 1'],
  [z.number().positive(), 0, 'must be more than 0'],
  [z.int().max(10), 11, 'must be at most 10'],
  [z.int(), 1.5, 'must be a whole number'],
  [z.number(), null, 'must be a number'],
  [z.string(), undefined, 'is required'],
  [z.string().min(1), '', 'must have at least 1 character'],
  [z.array(z.int()).max(2), [1, 2, 3], 'must have at most 2 items'],
  [z.enum(['up', 'down']), 'left', 'must be "up" or "down"'],
  [z.int().min(1, 'its own message'), 0, 'its own message'],
] as const)('invalid requests - say $2', ([schema, input, message]) => {
  expect(schema.safeParse(input, { error: describeIssue }).error!.issues[0]!.message).toBe(message)
})

test.for([
  [{ max: 1e30 }, ['must be at most 10']],
  [{ max: -1e30 }, ['must be at least 1']],
  [{ max: 11, free: 1e30 }, ['must be at most 10', `must be at most ${Number.MAX_SAFE_INTEGER}`]],
] as const)('invalid requests - name one limit for each field of %j', ([input, messages]) => {
  const schema = z.object({ max: z.int().min(1).max(10), free: z.int().optional() })
  const { issues } = schema.safeParse(input, { error: describeIssue }).error!
  expect(withoutImpliedBounds(issues).map(({ message }) => message)).toEqual(messages)
})
