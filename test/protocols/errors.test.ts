import { expect } from 'chai'
import * as errors from '../../src/base/errors.js'
import { CatenaryError } from '../../src/base/errors.js'
import { decodeError, encodeError, encodeFailed, throwIfFailed } from '../../src/protocols/wire/errors.js'
import { Failed, Failure } from '../../src/protocols/wire/failure.pb.js'
import { uncheckedMessage } from '../unchecked-message.js'
import { someId } from './world.js'

const stream = someId(1)
const peer = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'

/** One of each, with values that must arrive. */
const SAMPLES: readonly CatenaryError[] = [
  new errors.InvalidFrameError('padding is not zero', 136),
  new errors.InvalidTokenError("expected 'b', got 'x'", 0),
  new errors.NotMasterError(stream, peer, ['/ip4/127.0.0.1/tcp/4001', '/ip4/127.0.0.1/tcp/4002']),
  new errors.MasterReplacedError(stream, peer, ['/ip4/127.0.0.1/tcp/4001']),
  new errors.InvalidDescriptorError('settings are missing'),
  new errors.BrokenChainError('prevHash is another', 9_007_199_254_740_991),
  new errors.InvalidBackupError('a file is missing'),
  new errors.ErasedError(7),
  new errors.NotErasableError(7, 'the stream ends at height 7'),
  new errors.ErasureDueError(12),
  new errors.InvalidCertificateError('too few'),
  new errors.CorruptSegmentError('/data/0.data', 'hash', 4096),
  new errors.StorageError('write: EIO'),
  new errors.FileFailedError('fdatasync: EIO'),
  new errors.NoSpaceError(67_108_864, 0),
  new errors.PartitionsChangedError('orders', 5),
  new errors.DirectoryLockedError('/data'),
  new errors.WrongDirectoryError('/data', 'another cluster'),
  new errors.StreamNotFoundError('orders'),
  new errors.StreamUnavailableError(stream, [peer, 'another'], ['refused', 'silent']),
  new errors.UnconfirmedError(stream, [peer, 'another'], ['refused', 'silent'], 3, 7, stream),
  new errors.QuorumLostError(stream, [peer, 'another'], ['refused', 'silent'], [peer], 2),
  new errors.ClusterUnavailableError('list the streams', [peer], ['refused']),
  new errors.UnreachableError(peer, 'connect ECONNREFUSED 127.0.0.1:1'),
  new errors.StreamExistsError('orders', stream),
  new errors.StreamLockedError(stream),
  new errors.StreamRemovedError(stream, 1_700_000_000_000_000),
  new errors.NotAdmittedError(peer, '/catenary/copy/1'),
  new errors.NotAllowedError(peer, 'write', stream),
  new errors.SequenceGapError(7, 9),
  new errors.SequenceTakenError(7, 12),
  new errors.MalformedRecordError('no magic', 3),
  new errors.CompactedError('prices', 17),
  new errors.MissedDeletesError('prices', 17),
  new errors.CompactionError('the disk is full'),
  new errors.ArchiveUnavailableError('s3://logs/prod', 'the connection was reset'),
  new errors.ArchiveDamagedError('streams/a/0000000001-', 'it is not listed', 10, 20),
  new errors.StaleCopyError(7, 20),
  new errors.ProducerForgottenError('ab'.repeat(16)),
  new errors.TailMismatchError('a.b', ''),
  new errors.KeyConflictError(3, 7),
  new errors.SelectorConflictError(3, 7),
  new errors.IdConflictError('a token', 3, 7),
  new errors.RejectedRecordError('orders', 3, 'repeat'),
  new errors.FailedConditionsError('CgIIAQ=='),
  new errors.RepeatedIdsError('CgIIAQ=='),
  new errors.SearchTooLongError('search fewer heights'),
  new errors.BusyError('the mailbox is full'),
  new errors.OverloadedError(),
  new errors.DeadlineError('no answer within 1000 ms'),
  new errors.ProtocolError('hello twice'),
  new errors.TooLargeError('A frame', 2_000_000, 1_048_576),
  new errors.InvalidArgumentError('limit is negative'),
  new errors.RecordNotFoundError('height 12'),
  new errors.SchemaError(['price: not a number'], 7),
  new errors.UnknownSegmentError(stream),
  new errors.ClosedError('the node is closing'),
  new errors.AckTimeoutError([peer]),
  new errors.InternalError('unexpected'),
  new errors.SegmentSealedError(stream),
  new errors.InvariantError('end 4 below 5'),
  new errors.CommittedRecordsLostError(stream, 4, 24),
  new errors.InvalidRecordError('not signed'),
  new errors.InvalidProofError('the file was changed'),
  new errors.RecoveryNotAcceptedError(stream, stream, 'a key', 1_700_000_000_000_000, 12),
  new errors.LostRecordsError(stream, stream, 12, 1e9, `${stream}.${stream}`, 7),
  new errors.NotKnownYetError(stream, 12),
  new errors.CatalogFullError('streams', 65_536),
  new errors.QuotaError('streams', 10, '@team', 'team.*'),
  new errors.SettingsMismatchError('orders', ['partitions is 1, not 4']),
  new errors.GroupDiffersError('any', 'its order is strict'),
  new errors.DeadLettersError('workers', 'Skip them'),
  new errors.LeaseLostError(7, 'no reason'),
  new errors.PipelineStoppedError('copy', `${stream}.${stream}`, 'it is too large'),
  new errors.NodeNotFoundError(peer),
  new errors.TrimmedError(stream, 12, stream),
  new errors.NodeNeededError(peer, 2, ['orders segment 3 is open there']),
  new errors.NodeLossError(peer, 2, ['orders segment 3 has 0 of 2 copies elsewhere']),
  new errors.StaleDirectoryError(peer),
  new errors.InvalidLogError('tile 0 is missing'),
  new errors.NotPublishedYetError(12, 10),
  new errors.WitnessError('example.org', 'it is unreachable'),
  new errors.NotRestoredError('orders'),
  new errors.UpgradeNeededError('Settings.tag needs level 2'),
  new errors.HistoryMismatchError(stream, [peer], [`${peer} doesn't have it`], 12, stream)
]

const classes = (Object.values(errors) as unknown[])
  .filter((value): value is new() => CatenaryError =>
    typeof value === 'function' && value.prototype instanceof CatenaryError
  )

describe('error conditions on the wire', () => {
  it('all have a sample in this test', () => {
    expect(SAMPLES.map(sample => sample.constructor.name)).to.have.members(classes.map(type => type.name))
  })

  it('have unique codes and numbers, and their own names', () => {
    expect(new Set(SAMPLES.map(({ code }) => code)).size).to.equal(SAMPLES.length)
    expect(new Set(SAMPLES.map(({ wireCode }) => wireCode)).size).to.equal(SAMPLES.length)
    expect(SAMPLES.map(({ name }) => name)).to.deep.equal(SAMPLES.map(sample => sample.constructor.name))
  })

  it('have a code derived from the name, not a number like those of the DOM', () => {
    expect(SAMPLES.find(sample => sample instanceof errors.TailMismatchError)).to.include({
      code: 'CATENARY_TAIL_MISMATCH',
      wireCode: 20
    })
    for (const { code } of SAMPLES) {
      expect(code).to.match(/^CATENARY_[A-Z]+(_[A-Z]+)*$/)
    }
  })

  it("declare each value, in the order of the constructor's parameters", () => {
    for (const sample of SAMPLES) {
      const { declares } = sample.constructor as typeof CatenaryError
      expect(
        Object.keys(sample).filter(name => !['name', 'code', 'wireCode', 'retryable', 'category'].includes(name)),
        sample.name
      )
        .to.have.members(Object.keys(declares.fields ?? {}))
    }
  })

  for (const sample of SAMPLES.filter(sample => !(sample instanceof errors.InvariantError))) {
    it(`include ${sample.name}, which arrives as the same class with the same values`, () => {
      const arrived = decodeError(encodeError(sample))

      expect(arrived).to.be.instanceOf(sample.constructor)
      expect({ ...arrived }).to.deep.equal({ ...sample })
      expect(arrived.message).to.equal(sample.message)
    })
  }

  it('turn a broken invariant of the other side into an InternalError: none broke here', () => {
    const arrived = decodeError(encodeError(new errors.InvariantError('one master an epoch')))

    expect(arrived).to.be.instanceOf(errors.InternalError)
    expect(arrived.message).to.equal('one master an epoch')
  })

  it('leave an unknown master undefined', () => {
    const arrived = decodeError(encodeError(new errors.NotMasterError(stream))) as errors.NotMasterError

    expect(arrived.master).to.equal(undefined)
    expect(arrived.addresses).to.deep.equal([])
  })

  it('turn an unknown number into an InternalError with the received message', () => {
    const arrived = decodeError(Failure.encode({ code: 9999, message: 'from the future', fields: [] }))

    expect(arrived).to.be.instanceOf(errors.InternalError)
    expect(arrived.message).to.include('from the future').and.to.include('9999')
  })

  it('say whether to retry, which also counts for an unknown number', () => {
    expect(SAMPLES.map(sample => Failure.decode(encodeError(sample)).retryable === true))
      .to.deep.equal(SAMPLES.map(({ retryable }) => retryable))
    expect(decodeError(Failure.encode({ code: 9999, message: '', fields: [], retryable: true })).retryable).to.equal(
      true
    )
  })

  it('allow a retry if a node only took too long, or gave up', () => {
    const late = decodeError(encodeError(new DOMException('the operation took too long', 'TimeoutError')))
    expect(late).to.be.instanceOf(errors.DeadlineError)
    expect(late.retryable).to.equal(true)
    const given = decodeError(encodeError(AbortSignal.abort().reason))
    expect(given).to.be.instanceOf(errors.ClosedError)
    expect(given.retryable).to.equal(true)
  })

  it('turn other errors into an InternalError', () => {
    expect(decodeError(encodeError(new TypeError('x is not a function')))).to.be.instanceOf(errors.InternalError)
    expect(decodeError(encodeError('a text')).message).to.equal('a text')
  })

  it('truncate a long message', () => {
    expect(encodeError(new errors.InternalError('x'.repeat(100_000))).length).to.be.below(4096)
  })

  it('reject malformed bytes with a ProtocolError', () => {
    const garbage = Uint8Array.of(0x0a, 0xff, 0xff)
    const many = uncheckedMessage('protocols/wire/failure.proto', 'Failure').encode({
      code: 3,
      message: '',
      fields: Array.from({ length: 1000 }, () => ({ name: 'addresses', value: 'x' }))
    })

    expect(() => decodeError(garbage)).to.throw(errors.ProtocolError)
    expect(() => decodeError(Failure.encode({ code: 0, message: 'of no kind', fields: [] }))).to.throw(
      errors.ProtocolError
    )
    expect(() => decodeError(many)).to.throw(errors.ProtocolError)
  })

  it('are in the same field of every answer', () => {
    const failed = Failed.decode(encodeFailed(new errors.SequenceGapError(3, 5)))

    expect(() => {
      throwIfFailed(failed)
    }).to.throw(errors.SequenceGapError).with.property('expected', 3)
    expect(() => {
      throwIfFailed({ failure: new Uint8Array(0) })
    }).not.to.throw()
  })

  it('have the same bytes as before', () => {
    const field = (name: string, value: string): string => `0a${hex(name)}12${hex(value)}`

    expect(Buffer.from(encodeError(new errors.SequenceGapError(3, 5))).toString('hex')).to.equal(
      `081212${hex('Sequence gap: expected 3, got 5')}1a0d${field('expected', '3')}1a08${field('got', '5')}`
    )
  })
})

/** A text as protobuf has it: its length, its bytes. */
function hex (text: string): string {
  return Buffer.from([text.length, ...Buffer.from(text)]).toString('hex')
}
