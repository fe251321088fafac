/**
 * Every call by which a stream is read, of blocks that were acknowledged: each result is recorded, to be explained in
 * the end.
 */
import { random, randomInteger } from '../../../src/replication/random.js'
import { RecordNotFoundError } from '../../../src/base/errors.js'
import { toBlocks } from '../../../src/client/read/stream-record.js'
import { valueOf } from './losses.js'
import { must } from './violation.js'
import type { Stream, StreamRecord } from '../../../src/api/surface.js'
import type { Random } from '../../../src/replication/random.js'
import type { Ended, Missed, Observed, Timed } from './history.js'

export const KINDS_OF_READS = [
  'stream',
  'frames',
  'poll',
  'longPoll',
  'fetch',
  'fetchBatch',
  'tail',
  'heightAt',
  'verify',
  'info'
] as const

/** A block that was acknowledged, or read. */
export interface Acknowledged {
  readonly value: string
  readonly token: string
  readonly height: number
  readonly timestamp: number
}

type Untimed<T> = T extends unknown ? Omit<T, 'calledMs' | 'answeredMs'> : never

/** What a call found, without when. */
export type Noted = Untimed<Observed | Missed | Ended | Timed>

export interface ReadContext {
  readonly stream: Stream
  /** blocks of it that were acknowledged */
  readonly acknowledged: readonly Acknowledged[]
  /** the client doesn't try for long */
  readonly isImpatient: boolean
  readonly generator: Random
  readonly note: (noted: Noted) => void
}

const WAIT_MS = 200

/** Makes one such call. Passes its errors on, except for blocks reported as missing: those are recorded. */
export async function readAs (
  kind: typeof KINDS_OF_READS[number],
  { stream, acknowledged, isImpatient, generator, note }: ReadContext
): Promise<void> {
  const known = acknowledged[randomInteger(generator, 0, acknowledged.length)]
  const from = random(generator) < 0.5 ? undefined : known
  const fresh = random(generator) < 0.3
  const sought = async <T>(block: Acknowledged | undefined, call: Promise<T>): Promise<T | undefined> => {
    try {
      return await call
    } catch (err) {
      if (!(err instanceof RecordNotFoundError) || block == null) {
        throw err
      }
      note({ type: 'missed', what: kind, value: block.value })
      return undefined
    }
  }
  const seen = (
    blocks: readonly StreamRecord[],
    after: Acknowledged | undefined,
    partial: boolean,
    isFresh = false
  ): void => {
    const values = blocks.map(({ data }) => valueOf(data))
    note({
      type: 'read',
      what: kind,
      values: after == null ? values : [after.value, ...values],
      whole: after == null,
      fresh: isFresh,
      partial
    })
  }

  switch (kind) {
    case 'stream':
    case 'frames': {
      const place = { from: from?.token ?? 'start' }
      const blocks = await sought(
        from,
        collected(kind === 'stream' ? stream.stream(place) : toBlocks(stream.frames(place)))
      )
      if (blocks != null) {
        must(from == null || blocks.length > 0, () => `a read from ${from?.value} ended before it`)
        note({
          type: 'read',
          what: kind,
          values: blocks.map(({ data }) => valueOf(data)),
          whole: from == null,
          fresh: false
        })
      }
      return
    }
    case 'poll': {
      const limit = random(generator) < 0.5 ? 5 : 1000
      const blocks = await sought(from, stream.poll({ after: from?.token, limit, fresh }))
      if (blocks != null) {
        // a client that doesn't wait until the end is known gets the known blocks, and no information about the end
        seen(blocks, from, blocks.length === limit || (isImpatient && blocks.length > 0), fresh)
      }
      return
    }
    case 'longPoll': {
      const blocks = await sought(from, stream.longPoll({ after: from?.token, waitMs: WAIT_MS, fresh }))
      if (blocks != null) {
        seen(blocks, from, blocks.length > 0, fresh)
      }
      return
    }
    case 'fetch': {
      const block = known == null ? undefined : await sought(known, stream.fetch(known.token))
      must(
        block == null || valueOf(block.data) === known?.value,
        () => `${known?.value} was asked for, and ${block == null ? '' : valueOf(block.data)} was fetched`
      )
      return
    }
    case 'fetchBatch': {
      const others = acknowledged.filter(({ height }) => known != null && height >= known.height)
      const to = others[randomInteger(generator, 0, others.length)]
      if (known != null && to != null) {
        const blocks = await sought(to, stream.fetchBatch({ from: known.token, to: to.token }))
        if (blocks != null) {
          must(
            blocks.length > 0 && valueOf(blocks.at(-1)!.data) === to.value,
            () => `${to.value} should be fetched last, but isn't`
          )
          note({
            type: 'read',
            what: kind,
            values: blocks.map(({ data }) => valueOf(data)),
            whole: false,
            fresh: false,
            partial: true
          })
        }
      }
      return
    }
    case 'tail': {
      const { end, token } = await stream.tail({ fresh })
      const last = acknowledged.find(block => block.token === token)
      note({ type: 'end', what: fresh ? 'a fresh tail' : 'tail', end, last: last?.value, fresh })
      return
    }
    case 'heightAt': {
      if (known != null) {
        note({ type: 'time', timestamp: known.timestamp, height: await stream.heightAt(known.timestamp) })
      }
      return
    }
    case 'verify': {
      const { to } = await stream.verify()
      note({ type: 'end', what: kind, end: to, fresh: false })
      return
    }
    case 'info': {
      const { segments } = await stream.info()
      must(
        segments.length > 0 && segments.every(({ number }, index) => number === segments[0]!.number + index),
        () => `${stream.name} has segments ${segments.map(({ number }) => number).join()}`
      )
    }
  }
}

async function collected (blocks: AsyncIterable<StreamRecord>): Promise<StreamRecord[]> {
  const all: StreamRecord[] = []
  for await (const block of blocks) {
    all.push(block)
  }

  return all
}
