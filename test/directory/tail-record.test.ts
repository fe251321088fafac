import { expect } from 'chai'
import { TailEnvelope } from '../../src/directory/pb/tail-record.pb.js'
import { uncheckedMessage } from '../unchecked-message.js'
import {
  compareTails,
  openTailRecord,
  readTailRecord,
  signTailRecord,
  TAIL_RECORD_BYTES_MAX
} from '../../src/directory/tail-record.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { firstTail, makeNode, nextTail, randomId, record } from './world.js'
import type { Tail } from '../../src/directory/tail-record.js'
import type { WireFields } from '../unchecked-message.js'

const nodes = [makeNode('a'), makeNode('b'), makeNode('c')]

async function refusal (bytes: Uint8Array): Promise<string> {
  try {
    await openTailRecord(bytes, verifySignature)
  } catch (err) {
    expect(err).to.have.property('name', 'InvalidRecordError')
    return (err as Error).message
  }
  throw new Error('the record was accepted')
}

const TailPayload = uncheckedMessage('directory/pb/tail-record.proto', 'TailPayload')
type WirePayload = WireFields & { hash: Uint8Array, shards: Array<{ peerId: string }> }

/** A record whose payload was changed after it was checked, and signed again by its master. */
async function forged (tail: Tail, change: (payload: WirePayload) => void, signer = nodes[0]): Promise<Uint8Array> {
  const envelope = TailEnvelope.decode(await record(tail, nodes))
  const payload = TailPayload.decode(envelope.payload) as WirePayload
  change(payload)
  const bytes = TailPayload.encode(payload)
  const signature = await signer?.sign(Buffer.concat([Buffer.from('catenary/tail/1'), bytes])) as Uint8Array

  return TailEnvelope.encode({ payload: bytes, signature, peerId: signer?.peerId ?? '' })
}

describe('a tail record', () => {
  it('has the signed content after decoding', async () => {
    const tail = await nextTail(firstTail(nodes), nodes, nodes, { master: nodes[1]?.peerId ?? '' })
    const opened = await openTailRecord(await record(tail, nodes), verifySignature)

    expect(opened).to.deep.equal(tail)
  })

  it('can be read again without verification', async () => {
    const tail = firstTail(nodes)

    expect(readTailRecord(await record(tail, nodes))).to.deep.equal(tail)
  })

  it('can not be created for another master', async () => {
    const err = await signTailRecord(firstTail(nodes), nodes[1] ?? makeNode()).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'InvalidRecordError')
  })

  it('is rejected with a single changed bit, wherever it is', async () => {
    const bytes = await record(firstTail(nodes), nodes)

    for (let at = 0; at < bytes.length; at += 7) {
      const changed = Uint8Array.from(bytes)
      changed[at] = (changed[at] ?? 0) ^ 1
      const result = await openTailRecord(changed, verifySignature).catch((err: unknown) => err)
      expect(result, `byte ${at}`).to.have.property('name', 'InvalidRecordError')
    }
  })

  it('is rejected when another shard signed it', async () => {
    expect(await refusal(await forged(firstTail(nodes), () => {}, nodes[1]))).to.contain("isn't the master")
  })

  it('is rejected when its signature belongs to another domain', async () => {
    const envelope = TailEnvelope.decode(await record(firstTail(nodes), nodes))
    const signature = await nodes[0]?.sign(envelope.payload) as Uint8Array

    expect(await refusal(TailEnvelope.encode({ ...envelope, signature }))).to.contain('signature')
  })

  it('is rejected when its master is not one of its shards', async () => {
    expect(
      await refusal(
        await forged(firstTail(nodes), payload => {
          payload.master = 7
        })
      )
    ).to.contain('master 7')
  })

  it('is rejected with a number that is not a safe integer', async () => {
    expect(
      await refusal(
        await forged(firstTail(nodes), payload => {
          payload.end = 2n ** 60n
        })
      )
    ).to.contain('safe integer')
  })

  it('is rejected with malformed ids, hashes or peers', async () => {
    const tail = firstTail(nodes)
    expect(
      await refusal(
        await forged(tail, payload => {
          payload.stream = new Uint8Array(31)
        })
      )
    ).to.contain('stream')
    expect(
      await refusal(
        await forged(tail, payload => {
          payload.hash = new Uint8Array(33)
        })
      )
    ).to.contain('hash')
    expect(
      await refusal(
        await forged(tail, payload => {
          ;(payload.shards[1] ?? { peerId: '' }).peerId = 'nobody'
        })
      )
    ).to.contain('peer id')
    expect(
      await refusal(
        await forged(tail, payload => {
          payload.shards.push(payload.shards[1] as never)
        })
      )
    ).to.contain('shards')
    expect(
      await refusal(
        await forged(tail, payload => {
          payload.epoch = 0n
        })
      )
    ).to.contain('epoch')
  })

  it('is rejected with the certificate of another seal', async () => {
    const first = firstTail(nodes)
    const second = await nextTail(first, nodes, nodes)
    const other = await nextTail(first, nodes, nodes)

    expect(
      await refusal(
        await forged(second, payload => {
          payload.certificate = other.certificate
        })
      )
    ).to.contain('certificate')
    expect(
      await refusal(
        await forged(second, payload => {
          payload.certificate = new Uint8Array(0)
        })
      )
    ).to.contain('certificate')
    expect(
      await refusal(
        await forged(first, payload => {
          payload.segment = payload.hash.toReversed()
        })
      )
    ).to.contain('segment 0')
  })

  it('is rejected above its maximum size, and so is garbage', async () => {
    expect(await refusal(new Uint8Array(TAIL_RECORD_BYTES_MAX + 1))).to.contain('limit')
    expect(await refusal(new Uint8Array(0))).to.be.a('string')
    expect(await refusal(Buffer.from('not a record at all'))).to.be.a('string')
  })

  it('can not be created above its maximum size', async () => {
    const addresses = Array.from({ length: 8 }, (_, index) => `/dns4/${'x'.repeat(360)}${index}/tcp/1`)
    const wide = firstTail(nodes, { shards: nodes.map(node => ({ ...node.shard, addresses })) })
    const err = await record(wide, nodes).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'TooLargeError')
  })

  it('is ordered by base height, then number, then epoch, then end', () => {
    const place = { baseHeight: 0, number: 3, epoch: 5, end: 100 }

    expect(compareTails({ baseHeight: 0, number: 4, epoch: 1, end: 0 }, place)).to.be.above(0)
    expect(compareTails({ baseHeight: 0, number: 3, epoch: 6, end: 0 }, place)).to.be.above(0)
    expect(compareTails({ baseHeight: 0, number: 3, epoch: 5, end: 101 }, place)).to.be.above(0)
    expect(compareTails({ baseHeight: 1e9, number: 1, epoch: 1, end: 1e9 }, place)).to.be.above(0)
    expect(compareTails(place, { ...place })).to.equal(0)
    expect(compareTails({ baseHeight: 0, number: 2, epoch: 9, end: 999 }, place)).to.be.below(0)
  })

  it('belongs to the stream whose id was signed', async () => {
    const stream = randomId()

    expect((await openTailRecord(await record(firstTail(nodes, { stream }), nodes), verifySignature)).stream).to.equal(
      stream
    )
  })
})
