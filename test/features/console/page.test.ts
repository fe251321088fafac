import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { jsonLines } from '../../../src/console-page/json-lines.js'
import { hashOf, placeOf } from '../../../src/console-page/view/address.js'
import { columnsOf, placeIn } from '../../../src/console-page/view/chain-layout.js'
import { problemsIn } from '../../../src/console-page/view/problems.js'
import { streamStateOf } from '../../../src/console-page/view/stream-state.js'
import { withFacts } from '../../../src/console-page/view/with-facts.js'
import { formatOf, formatted, preview } from '../../../src/console-page/value.js'
import { healthOf } from '../../../src/console-page/worker/health.js'
import { overviewOf } from '../../../src/console-page/worker/overview.js'
import type { NodeReport } from '../../../src/api/surface.js'
import type { GroupRow, PipelineRow } from '../../../src/console-page/messages.js'
import type { NodeRow, StreamFacts, StreamRow } from '../../../src/console-page/worker/overview.js'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

describe("the console's page", () => {
  it('shows data as JSON, text or hexadecimal digits, whatever it contains', () => {
    const cut = bytes('zwölf').subarray(0, 3)

    expect(
      [bytes('{"a":1}'), bytes('{"a"'), bytes('héllo\n'), Uint8Array.of(0xff, 0), bytes('a\u001b[2J'), cut].map(value =>
        formatOf(value)
      )
    ).to.deep.equal(['json', 'text', 'text', 'hex', 'hex', 'hex'])
    expect(formatOf(cut, false)).to.equal('text')
    expect(formatted(Uint8Array.of(0xff, 0x41), 'text')).to.equal('000000  ff 41                    .A')
    expect(preview(bytes('1'.repeat(161)))).to.equal(`${'1'.repeat(160)}…`)
    expect(preview(new Uint8Array(100_000))).to.equal(`${'00 '.repeat(39)}00…`)
  })

  it('indents JSON, and changes none of its numbers, keys and escapes', async () => {
    const json = '{"id":1669859068457630012, "2":[20.10,1E400,-0,{ }],"1":"\\u00e4 ,{\\"  ","id":null}'

    expect(jsonLines(json).map(({ indent, text, end }) => [indent + text, end])).to.deep.equal([
      ['{', 10],
      ['  "id": 1669859068457630012,', undefined],
      ['  "2": [', 7],
      ...['20.10,', '1E400,', '-0,', '{}'].map(text => [`    ${text}`, undefined]),
      ['  ],', undefined],
      ['  "1": "\\u00e4 ,{\\"  ",', undefined],
      ['  "id": null', undefined],
      ['}', undefined]
    ])
    await fc.assert(fc.property(fc.jsonValue(), value => {
      expect(jsonLines(JSON.stringify(value)).map(({ indent, text }) => indent + text).join('\n'))
        .to.equal(JSON.stringify(value, undefined, 2))
    }))
    expect(jsonLines(`${'['.repeat(1_000)}1${']'.repeat(1_000)}`)[1_000]!.indent).to.have.length(64)
  })

  it('calls a stream open only if it has a master and a majority', () => {
    const stateOf = (answering: string, copies: StreamRow['copies'], locked = false): string =>
      streamStateOf(
        { id: 's', locked, master: 'a', segments: [{ nodes: ['a', 'b', 'c'] } as never] },
        {
          nodes: ['a', 'b', 'c', 'd'].map(peerId =>
            ({ peerId, error: answering.includes(peerId) ? undefined : 'refused' }) as NodeRow
          ),
          streams: [{ id: 's', copies } as StreamRow]
        }
      )

    expect([
      stateOf('ab', { a: 'master' }),
      stateOf('abc', { b: 'copy' }),
      stateOf('abc', { a: 'copy' }),
      stateOf('bc', {}),
      stateOf('ad', { a: 'master' }),
      stateOf('', { a: 'master' }),
      stateOf('a', {}, true)
    ]).to.deep.equal(['open', 'open', 'no master', 'no master', 'no majority', 'unknown', 'locked'])
  })

  it('has an address for everything that it shows', () => {
    const place = {
      page: 'stream',
      name: 'a/b?c',
      search: { from: '10m', key: '', header: 'a=b', where: '{"key":"a"}', text: 'ä&b' },
      token: 'x.y'
    } as const

    expect(placeOf(hashOf(place))).to.deep.equal(place)
    expect(placeOf('#/stream/orders')).to.deep.equal({
      page: 'stream',
      name: 'orders',
      search: undefined,
      token: undefined
    })
    expect(placeOf('#/stream/orders/3?find=a')).to.include({ name: 'orders/3', find: 'a' })
    expect(placeOf('')).to.deep.equal({ page: 'cluster' })
  })

  it('arranges segments by their size, and places heights in them', () => {
    const segments = [100, 200, 300, 400, 420].map((baseHeight, at) => ({
      number: at + 3,
      baseHeight,
      sealed: at < 4,
      isArchived: at < 2,
      nodes: ['a', `b${at}`],
      seal: at === 3 ? 'moved' : undefined
    }))
    const columns = columnsOf(segments, 460, 2)

    expect(columns.map(({ kind, first, last, from, to, share, seal }) => [kind, first, last, from, to, share, seal]))
      .to.deep.equal([
        ['trimmed', 0, 2, 0, 100, 0, undefined],
        ['older', 3, 5, 100, 400, 0, undefined],
        ['sealed', 6, 6, 400, 420, 0.5, 'moved'],
        ['open', 7, 7, 420, 460, 1, undefined]
      ])
    expect(columns.map(({ archived }) => archived)).to.deep.equal([0, 2, 0, 0])
    expect(columnsOf([{ ...segments[0]!, end: 150 }, { ...segments[1]!, baseHeight: 8e9 }], 8e9, 2)[1]).to.include({
      to: 150
    })
    expect(columns[1]!.nodes).to.deep.equal(['a', 'b0', 'b1', 'b2'])
    expect([250, 420, 999].map(height => placeIn(columns, height))).to.deep.equal([
      { at: 1, part: 0.5 },
      { at: 3, part: 0 },
      { at: 3, part: 1 }
    ])
  })

  it('remembers which copies an unreachable node has', () => {
    const shard = {
      stream: 's',
      name: 'orders',
      segment: 's',
      number: 0,
      state: 'opened',
      epoch: 1,
      end: 10,
      durableEnd: 10,
      commitEnd: 10,
      endKnown: true,
      bytes: 100,
      lastTimestamp: 0
    } as const
    const members = ['a', 'b'].map(peerId => ({ peerId, addresses: [], connected: true }))
    const report = (peerId: string, role: 'master' | 'follower', end: number, atMs = 1_000): NodeReport => ({
      peerId,
      addresses: [],
      status: {
        peerId,
        cluster: 'c',
        addresses: [],
        startedAtMs: 0,
        version: '1.2.3',
        levelMax: 1,
        level: 1,
        nowMicros: atMs * 1000,
        nodes: members,
        freeBytes: 1,
        sealed: 0,
        shards: [{ ...shard, role, commitEnd: end }],
        forks: []
      }
    })
    const summaries = [
      { name: 'orders', stream: 's', replication: 2, segmentBytes: 1 },
      { name: 'orders/groups/billing', stream: 'g', replication: 2, segmentBytes: 1 }
    ]
    const before = overviewOf([report('a', 'master', 10), report('b', 'follower', 8)], summaries, undefined)
    const now = overviewOf(
      [report('a', 'master', 30, 3_000), { peerId: 'b', addresses: [], error: new Error('refused') }],
      summaries,
      before
    )

    expect(before.streams.map(({ name, end, copies }) => ({ name, end, copies }))).to.deep.equal([{
      name: 'orders',
      end: 10,
      copies: { a: 'master', b: 'copy' }
    }])
    expect(now.streams[0]).to.deep.include({ end: 30, recordsPerSecond: 10, copies: { a: 'master', b: 'unreachable' } })
    const recovered = overviewOf([report('a', 'master', 8e9, 5_000)], summaries, now)
    expect(recovered.streams[0]!.recordsPerSecond, 'the gap of a recovery has no records').to.equal(undefined)
    const status = report('a', 'master', 30).status!
    const nodes = [{ ...members[0]!, name: 'node-10' }, { ...members[1]!, name: 'node-2' }]
    const both = [{ peerId: 'a', addresses: [], status: { ...status, nodes } }, report('b', 'follower', 30)]
    expect(overviewOf(both, summaries, undefined).nodes.map(({ name }) => name)).to.deep.equal(['node-2', 'node-10'])
    expect(now.nodes.map(({ peerId, state, error }) => ({ peerId, state, error }))).to.deep.equal([
      { peerId: 'a', state: 'up', error: undefined },
      { peerId: 'b', state: 'unreachable', error: 'refused' }
    ])
  })

  it('counts blocks instead of heights, and finds nothing wrong with a locked stream', () => {
    const nodes = ['a', 'b'].map(peerId => ({ peerId, state: 'up' }) as NodeRow)
    const row = { name: 'orders', end: 0, copies: {}, wanted: 3, recordsPerSecond: 0 } as StreamRow
    const open = { number: 4, end: 8e9, bytes: 10 }
    const facts = { entries: 200, bytes: 5_000, open, settings: { replication: 2 } } as StreamFacts
    const sizeAt = (now: StreamRow['open']): unknown => withFacts({ ...row, open: now }, facts, nodes).size
    const locked = (holders: string[], isArchived: boolean): StreamRow =>
      withFacts(row, { ...facts, open: undefined, locked: { end: 9, nodes: holders, isArchived } }, nodes)

    expect(sizeAt({ number: 4, end: 8e9 + 3, bytes: 40 })).to.deep.equal({ entries: 203, bytes: 5_030 })
    expect(sizeAt({ number: 5, end: 9e9, bytes: 0 })).to.deep.equal({ entries: 200, bytes: 5_000 })
    expect(locked(['a', 'gone', 'b'], false)).to.deep.include({ end: 9, wanted: 2, copies: { a: 'copy', b: 'copy' } })
    expect(problemsIn(nodes, [locked(['a', 'b'], false), locked(['a'], true)], [])).to.deep.equal([])
  })

  it('says what is wrong, what follows from it, and what to do', () => {
    const node = (peerId: string, change: Partial<NodeRow> = {}): NodeRow => ({
      peerId,
      address: '',
      zone: undefined,
      state: 'up',
      error: undefined,
      connected: 1,
      others: 1,
      startedAtMs: 0,
      freeBytes: 2 ** 40,
      masters: 0,
      shards: 0,
      health: undefined,
      ...change
    })
    const stream = (name: string, copies: StreamRow['copies'], isForked = false): StreamRow => ({
      name,
      id: name,
      end: 1,
      recordsPerSecond: 0,
      bytesPerSecond: 0,
      copies,
      wanted: 2,
      isForked
    })
    const group = (name: string, change: Partial<GroupRow>): GroupRow =>
      ({ of: 'good', group: name, paused: '', deadLetters: 0, ...change }) as GroupRow
    const good = stream('good', { a: 'master', b: 'copy' })
    const nodes = [node('a'), node('b')]

    expect(problemsIn(nodes, [good], [group('busy', { oldestMs: 1_000 })])).to.deep.equal([])
    const healthy = { ...healthOf({ endMs: 0, everyMs: 5_000, count: 0, values: new Map() }), capacityBytes: 2 ** 42 }
    const pipeline = {
      name: 'copy',
      source: 'good',
      target: 'archive',
      upTo: 5,
      end: 5,
      isRunning: false
    } as PipelineRow
    const ill = {
      lastCopies: 1,
      invalidAnswers: 1,
      missingSegments: 2,
      syncSeconds: 1,
      limitShare: 0.81,
      refused: 3,
      erasureSeconds: 4_000,
      unfinishedErasureSeconds: 22 * 24 * 3600,
      compactionSeconds: 4_000,
      missedDeletes: 1,
      decidedSeconds: 61,
      archiveSeconds: 4_000,
      damagedObjects: 2,
      hasInvalidClaim: true,
      certificateSeconds: 3_600,
      issuerSeconds: 601,
      backupAgeMs: 37 * 3_600_000,
      unusualErasures: 1,
      catalogShare: 0.81
    }
    expect(
      problemsIn(
        [node('a', { health: healthy })],
        [],
        [],
        [pipeline, { ...pipeline, end: 9, lag: 4, isRunning: true }, { ...pipeline, end: 9, isDeadLetters: true }]
      )
    )
      .to.deep.equal([])
    const count = { copies: 2, wanted: 2, segments: 5, shortSegments: 0 }
    const found = [
      ...problemsIn(
        [
          node('a', { health: { ...healthy, ...ill }, overloadedMs: 5_000 }),
          node('b', { health: { ...healthy, fullInMs: 3_600_000 } }),
          node('c', { health: healthy, freeBytes: 2 ** 38, build: { version: '2.0.0', levelMax: 2, level: 1 } })
        ],
        [],
        [],
        [{ ...pipeline, end: 9, lag: 4 }]
      ),
      ...problemsIn(
        [node('a', { freeBytes: 0 }), node('b')],
        [
          stream('forked', good.copies, true),
          stream('masterless', { a: 'copy', b: 'copy' }),
          stream('damaged', { a: 'master', b: 'quarantined' }),
          stream('single', { a: 'master' }),
          stream('copied', { a: 'master', b: 'copying' }),
          { ...stream('raised', good.copies), count: { ...count, copies: 1, shortSegments: 4 } },
          { ...stream('lopsided', good.copies), count: { ...count, zoneMajority: { zone: 'a', isAvoidable: true } } },
          { ...stream('two zones', good.copies), count: { ...count, zoneMajority: { zone: 'a', isAvoidable: false } } }
        ],
        [
          group('paused', { paused: 'ten blocks failed', deadLetters: 1 }),
          group('late', { oldestMs: 20 * 60_000 }),
          group('failed', { deadLetters: 2 })
        ]
      ),
      ...problemsIn(
        [node('a'), node('b', { state: 'unreachable', connected: 0 })],
        [stream('good', { a: 'master', b: 'unreachable' })],
        []
      ),
      ...problemsIn([node('a'), node('b', { state: 'unreachable' })], [], [])
    ]
    expect(found.map(({ title, runbook }) => [title, runbook])).to.deep.equal([
      ['Node …a has committed records that the other nodes have lost.', 'CatenaryRecordsLost'],
      ['Node …a has received invalid data within the last hour.', 'CatenaryInvalidData'],
      ['Node …a lacks 2 segments.', 'CatenarySegmentsMissing'],
      ['Node …a has found 2 damaged segments in the archive.', 'CatenaryArchiveDamaged'],
      ['Node …a is near a limit of its system.', 'CatenarySystemLimitNear'],
      ['Node …a has a slow disk.', 'CatenaryDiskSlow'],
      ['Node …a has rejected 3 appends within five minutes.', 'CatenaryAppendsRefused'],
      ['Node …a is overloaded.', 'CatenaryOverloaded'],
      ["Node …a can't finish a committed transaction.", 'CatenaryTransactionStuck'],
      ['Node …a still has data that should be erased.', 'CatenaryErasureLate'],
      ["Node …a can't compact a stream.", 'CatenaryCompactionLate'],
      ['Node …a has a group that may have missed deletes.', 'CatenaryGroupMissedDeletes'],
      ["Node …a can't download the keys of the token issuer.", 'CatenaryIssuerUnreachable'],
      ['Node …a needs a new certificate for Kafka clients.', 'CatenaryCertificateExpires'],
      ['Node …a may not write to the archive.', 'CatenaryArchiveNotClaimed'],
      ['Node …a has segments that wait for the archive.', 'CatenaryArchiveBehind'],
      ['Node …b is running out of disk space.', 'CatenaryDiskSpaceLow'],
      ['Node …c is running out of disk space.', 'CatenaryDiskSpaceLow'],
      ['An unusual erasure was requested within the last 24 hours.', 'CatenaryErasureUnusual'],
      ["An erasure isn't done after 21 days.", 'CatenaryErasureUnfinished'],
      ['The catalog is near one of its limits.', 'CatenaryCatalogLimitNear'],
      ['An upgrade is unfinished.', 'CatenaryUpgradeUnfinished'],
      ['The last backup is 37 h old.', 'CatenaryBackupOld'],
      ['Pipeline copy to archive has stopped.', 'CatenaryPipelineStopped'],
      ['Node …a is running out of disk space.', 'CatenaryDiskSpaceLow'],
      ['Stream forked is forked.', 'CatenaryForkedStream'],
      ['Stream masterless has no master.', 'CatenaryQuorumLost'],
      ['Stream damaged has a damaged copy.', 'CatenaryCopyQuarantined'],
      ['Stream single has too few copies.', 'CatenaryOpenSegmentShort'],
      ['Stream raised has segments with too few copies.', 'CatenaryTooFewCopies'],
      ['Stream lopsided has a majority of its copies in zone a.', 'CatenaryZoneHasMajority'],
      ['Group paused on good is paused:', 'CatenaryGroupPaused'],
      ['Group late on good is 20 min behind.', 'CatenaryGroupBehind'],
      ['Group failed on good has 2 dead letters.', 'CatenaryGroupDeadLetters'],
      ['Node …b is unreachable.', 'CatenaryNodeDown'],
      ['Node …b is unreachable.', 'CatenaryMemberAway']
    ])
    const alerts = readFileSync(
      fileURLToPath(new URL('../../../../deploy/grafana/alerts.yml', import.meta.url)),
      'utf8'
    )
    // A missing backup is shown in the box about backups, so that a new cluster doesn't begin with a warning.
    const shown = [...found.map(({ runbook }) => runbook), 'CatenaryBackupMissing']
    expect(shown).to.include.members(alerts.match(/(?<=alert: )\w+/g)!)
    // the build takes them from there
    const operations = readFileSync(
      fileURLToPath(new URL('../../../../docs/operations/runbooks.md', import.meta.url)),
      'utf8'
    )
    expect(found.filter(({ runbook }) => !operations.includes(`\n## ${runbook}\n`))).to.deep.equal([])
  })
})
