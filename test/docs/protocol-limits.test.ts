import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { DELAY_MS_MAX } from '../../src/base/clock.js'
import { FRAME_BYTES_MAX, LARGE_FRAME_BYTES_MAX, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN } from '../../src/chain/index.js'
import { COUNTED_MAX, KEY_CONDITIONS_MAX, LOOKUP_SEGMENTS_MAX, WATCH_MS_MAX } from '../../src/chain/pb/options.pb.js'
import { GROUP } from '../../src/features/groups/protocol/calls.js'
import { TRANSACTION_STREAMS } from '../../src/features/transactions/rules/coordinator-streams.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { APPEND_ANSWER_BYTES_MAX, APPEND_REQUEST_BYTES_MAX } from '../../src/protocols/append/codec.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { REDUNDANCY } from '../../src/protocols/redundancy/calls.js'
import { READ } from '../../src/protocols/read/calls.js'
import { TAIL_EVERY_MS, UNANCHORED_BYTES_MAX } from '../../src/protocols/read/service.js'
import { REPLICATE_BYTES_MAX } from '../../src/protocols/replicate/codec.js'
import { HEARTBEAT_MS } from '../../src/protocols/replicate/hub.js'
import { MESSAGE_PART_BYTES, PARTS_WINDOW_BYTES } from '../../src/protocols/replicate/large-messages.js'
import { FIRST_MESSAGE_TIMEOUT_MS, VIOLATIONS_MAX } from '../../src/protocols/wire/gate.js'
import { WINDOW_BYTES } from '../../src/protocols/wire/window.js'

const ROOT = join(import.meta.dirname, '../../..')
const WORDS: Readonly<Record<string, number>> = {
  a: 1,
  an: 1,
  'half a': 0.5,
  two: 2,
  four: 4,
  five: 5,
  eight: 8,
  ten: 10
}
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  ms: 1,
  s: 1_000,
  second: 1_000,
  minute: 60_000,
  hour: 3_600_000
}
const NUMBER = String.raw`\b(\d[\d,]*|half a|${Object.keys(WORDS).join('|')})`
const UNIT = String.raw` (${Object.keys(UNITS).join('|')})s?\b`

/** Returns a constant that its module doesn't export. */
function constant (module: string, name: string): number {
  const [, product] = new RegExp(`const ${name} = ([\\d_ *]+)\n`).exec(
    readFileSync(join(ROOT, `src/${module}.ts`), 'utf8')
  )!

  return product!.split('*').reduce((value, factor) => value * Number(factor.replaceAll('_', '')), 1)
}

const SILENCE_MS = constant('protocols/replicate/hub', 'SILENCE_MS')
const [USUAL_GAP_MS, GAP_MS_MAX, GAPS_TOLERATED] = ['USUAL_GAP_MS', 'GAP_MS_MAX', 'GAPS_TOLERATED']
  .map(name => constant('protocols/replicate/patience', name)) as [number, number, number]
const LOOK_EVERY_MS = constant('node/services/observe-service', 'LOOK_EVERY_MS')

/** Phrases of the page, and the value of each `#` in them: in bytes, in ms, or as a count. */
const LIMITS: ReadonlyArray<readonly [string, ...number[]]> = [
  ['varint of at most # bytes', constant('protocols/wire/message-decoder', 'LENGTH_BYTES_MAX')],
  ['after # such streams', VIOLATIONS_MAX],
  ['at most 2^# - 1 ms', Math.log2(DELAY_MS_MAX + 1)],
  ['the field has at most #', FRAME_BYTES_MAX],
  ['`/catenary/append/1` | client to node | #', constant('protocols/append/handler', 'STREAMS_MAX')],
  ['`/catenary/replicate/1` | node to node | #', constant('protocols/replicate/hub', 'STREAMS_MAX')],
  ['first message takes more than #', FIRST_MESSAGE_TIMEOUT_MS],
  ['the next request for #', FIRST_MESSAGE_TIMEOUT_MS],
  ['a frame plus #, a response at most #', APPEND_REQUEST_BYTES_MAX - LARGE_FRAME_BYTES_MAX, APPEND_ANSWER_BYTES_MAX],
  ['for up to # records of a frame', KEY_CONDITIONS_MAX],
  ['a client may have # of frames', WINDOW_BYTES],
  ['about # times a second', 1_000 / constant('protocols/append/handler', 'REPORT_EVERY_MS')],
  ['after waiting for #', constant('protocols/wire/unary-rpc', 'WAIT_MS_MAX')],
  ['and reads after #', constant('protocols/wire/streaming-rpc', 'WAIT_MS_MAX')],
  ['A response is at most a frame plus #', READ.answerBytesMax - LARGE_FRAME_BYTES_MAX],
  ['`tail` every #', TAIL_EVERY_MS],
  ['the node may have # of frames', WINDOW_BYTES],
  ['the next read starts with #', WINDOW_BYTES],
  ['A request is at most #. To cancel', READ.requestBytesMax],
  ['at least every #', UNANCHORED_BYTES_MAX],
  ["isn't built within #", constant('features/tables/node/keys/search-results', 'WAIT_MS')],
  ['#, a response at most # with up to #', DIRECTORY.requestBytesMax, DIRECTORY.answerBytesMax, LOOKUP_SEGMENTS_MAX],
  [
    'the cluster. Each request has one response. A request is at most #, a response at most #',
    ADMIN.requestBytesMax,
    ADMIN.answerBytesMax
  ],
  ['respond within #', constant('features/tables/node/compaction/result-soon', 'WAIT_MS')],
  ['it waits up to #', constant('features/archive/node/node-archive', 'STORE_TIMEOUT_MS')],
  ['another within #', constant('features/groups/node/member-sessions', 'REJOIN_MS')],
  ['Messages are at most #', Math.max(GROUP.requestBytesMax, GROUP.answerBytesMax)],
  ['There are # coordinators', TRANSACTION_STREAMS.length],
  ['modulo #', TRANSACTION_STREAMS.length],
  ['remembers a name for #', constant('features/transactions/rules/transaction-state', 'ID_KEPT_MS_MIN')],
  ['a commit waits, and after #', constant('features/transactions/node/commit-pause', 'WAIT_MS')],
  ['heartbeats, every #', HEARTBEAT_MS],
  ['has been silent for #', SILENCE_MS],
  ['a heartbeat only every #', constant('protocols/replicate/link', 'SPARSE_HEARTBEAT_MS')],
  ['its receiver allows #', constant('protocols/replicate/link', 'SPARSE_HEARTBEAT_MS')],
  ['waits longer, for up to #', Math.ceil((SILENCE_MS + GAPS_TOLERATED * (GAP_MS_MAX - USUAL_GAP_MS)) / 1_000) * 1_000],
  ['tries again after up to #', constant('actors/maintenance/stream-reconciler', 'RETRY_MS_MAX')],
  ['A message is at most # plus #', FRAME_BYTES_MAX, REPLICATE_BYTES_MAX - FRAME_BYTES_MAX],
  [
    '# of messages may be in flight, and up to #',
    WINDOW_BYTES,
    constant('protocols/replicate/link', 'QUEUE_BYTES_MAX')
  ],
  ['in parts of #. Up to #', MESSAGE_PART_BYTES, PARTS_WINDOW_BYTES],
  ['another # may wait to be sent', constant('protocols/replicate/large-messages', 'QUEUE_BYTES_MAX')],
  ['to the other node takes at most #', constant('protocols/replicate/large-messages', 'NEARBY_MS')],
  ['A reservation is for # to #', SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX],
  ['its lease, at most #', constant('protocols/reserve/calls', 'LEASE_MS_MAX')],
  ['lags for over #', constant('actors/lifecycle/seal-voter', 'CATCH_UP_MS')],
  ['but at most every #', LOOK_EVERY_MS],
  ['within `waitMs`, or #', WATCH_MS_MAX],
  ['with the previous one every #', LOOK_EVERY_MS],
  [
    'names up to # streams in at most #, and a response is at most #',
    COUNTED_MAX,
    REDUNDANCY.requestBytesMax,
    REDUNDANCY.answerBytesMax
  ],
  ["A node that doesn't answer within #", constant('cluster/census/copy-census', 'ASK_TIMEOUT_MS')],
  ['After #, it fails with `BusyError` instead', constant('cluster/census/copy-census', 'DRAIN_WAIT_MS')],
  ['The node gives up after #', constant('features/tables/node/keys/search-results', 'SCAN_MS')],
  ['The client repeats the count for #', constant('client/admin/node-removal', 'CONFIRM_MS')]
]

describe('the limits in docs/reference/protocol.md', () => {
  const [page] = readFileSync(join(ROOT, 'docs/reference/protocol.md'), 'utf8').replaceAll(/\s+/g, ' ').split(
    '## Errors'
  )
  const patternOf = (phrase: string): RegExp =>
    new RegExp(phrase.replaceAll(/[.^|]/g, '\\$&').replaceAll('#', () => `${NUMBER}(?:${UNIT}|\\b)`))

  it('are those of the code', () => {
    const stated = LIMITS.map(([phrase]) => {
      const [, ...parts] = patternOf(phrase).exec(page!) ?? []
      const values = parts.flatMap((number, at) =>
        at % 2 === 1 ? [] : (WORDS[number] ?? Number(number.replaceAll(',', ''))) * (UNITS[parts[at + 1]!] ?? 1)
      )
      return [phrase, ...values]
    })

    expect(stated).to.deep.equal(LIMITS)
  })

  it('are all listed here', () => {
    const rest = LIMITS.reduce((text, [phrase]) => text.replace(patternOf(phrase), ''), page!)

    expect(rest.match(new RegExp(`.{30}${NUMBER}${UNIT}`, 'g'))).to.equal(null)
  })
})
