import { expect, test } from 'vitest'
import { pauseAfter, ReachMap } from '../src/reach/reach-map.ts'
import { decodeReachRecord, encodeReachRecord, MAX_TARGETS } from '../src/reach/reach-record.ts'

/** A replica is the letter of its machine and a port, such as `a1`. */
const at = ([address, port]: string) => ({ address: address!, port: Number(port), sslPort: null })

/** Each record is a machine, and the replicas that it reaches (`+a1`) or not (`-a1`). */
function mapOf(...records: string[]): ReachMap {
  return new ReachMap(
    records.map(record => {
      const [machine, ...words] = record.split(' ')
      const having = (sign: string) =>
        words.filter(word => word[0] === sign).map(word => `${word[1]}:${word[2]}`)
      return { machine: machine!, reached: having('+'), unreached: having('-') }
    }),
  )
}

test.each<[string, string[], string[], string[]]>([
  ['nobody reports', [], [], []],
  [
    'a firewall blocks the leader',
    ['a +a1', 'b -a1 +a2 +b1 +c1', 'c -a1 +a2 +b1 +c1'],
    ['a2', 'b1', 'c1'],
    [],
  ],
  ['a firewall blocks its machine', ['b -a1 -a2 +b1 +c1', 'c -a1 -a2 +b1 +c1'], ['b1', 'c1'], []],
  ['its machine is isolated', ['a +a1 -b1 -c1', 'b -a1 +b1 +c1', 'c -a1 +b1 +c1'], ['b1', 'c1'], []],
  ['one machine is cut off', ['a +a1 -b1', 'b -a1 +b1 +c1', 'c +a1 +b1 +c1'], [], ['b']],
  ['only its own machine reaches it', ['a +a1', 'b -a1 +b1 +c1'], [], []],
  ['its own machine and one other complain', ['a -a1 +c1', 'b -a1 +c1'], [], []],
  ['the third machine is undecided', ['b -a1 +c1', 'c +c1'], [], []],
  ['only one machine reaches each successor', ['b -a1 +b1 -c1', 'c -a1 -b1 +c1'], [], []],
  ['the successor is blocked too', ['b -a1 +b1', 'c -a1 +b1', 'a -b1', 'd -b1'], [], []],
  ['two of four machines are cut off', ['b -a1 +c1', 'c -a1 +c1', 'd +a1 +c1'], ['c1'], ['b', 'c']],
])(
  'reach map - the successors of the leader, and the failing checks, if %s',
  (_, records, better, cutOff) => {
    const map = mapOf(...records)
    expect(['a2', 'b1', 'c1'].filter(each => map.isBetter(at(each), at('a1')))).toEqual(better)
    expect(['a', 'b', 'c', 'd'].filter(machine => map.isCutOff(machine, at('a1')))).toEqual(cutOff)
  },
)

test.each<[string, string[][], boolean]>([
  ['one witness is lost', [['c -a1 +c1']], true],
  ['one witness is lost, and the map changes again', [['c -a1 +c1'], ['a +a1', 'c -a1 +c1']], true],
  ['one witness withdraws its complaint', [['b +c1', 'c -a1 +c1']], false],
  ['the lost witness returns without a complaint', [['c -a1 +c1'], ['b', 'c -a1 +c1']], false],
  ['a further machine reaches it', [['c -a1 +c1', 'd +a1']], false],
  ['a repair precedes a complaint of one machine', [['c +a1 +c1'], ['c -a1 +c1']], false],
])('reach map - whether a blocked replica stays blocked if %s', (_, later, staysBlocked) => {
  let map = mapOf('b -a1 +b1 +c1', 'c -a1 +b1 +c1')
  for (const records of later) map = new ReachMap(mapOf(...records).records, map)
  expect([map.isBlocked(at('a1')), map.isBetter(at('c1'), at('a1'))]).toEqual([staysBlocked, staysBlocked])
})

test('reach map - the pause doubles up to five minutes', () => {
  expect([0, 1, 2, 5, 6, 2_000].map(pauseAfter)).toEqual([0, 10_000, 20_000, 160_000, 300_000, 300_000])
})

test('reach map - skips foreign records, and bounds the others', () => {
  const decode = (text: string) => decodeReachRecord(Buffer.from(text))
  for (const text of ['', '[]', '{"format":1}', '{"format":2,"machine":"a"}'])
    expect(decode(text)).toBeUndefined()
  expect(decode('{"format":1,"machine":"a","reached":[1]}')).toEqual({
    machine: 'a',
    reached: [],
    unreached: [],
  })
  const reached = Array.from({ length: MAX_TARGETS + 1 }, (_, port) => `a:${port}`)
  expect(decode(encodeReachRecord({ machine: 'a', reached, unreached: [] }))!.reached).toEqual(
    reached.slice(0, -1),
  )
})
