/** What the machine can do: the figures that others are held against, measured in the same run. */
import { hash, randomBytes, randomFillSync } from 'node:crypto'
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FileDisk } from '../../../src/storage/disk/file-disk.js'
import { median, percentile } from '../harness/statistics.js'
import { loopbackBytesPerSecond } from '../limits/loopback.js'
import { STREAM_KINDS } from '../limits/stream-host.js'
import { measureStream } from '../limits/stream.js'
import type { BenchCase } from '../harness/case.js'

const HASHES = 300_000
const SYNCS = 100
const SYNC_BYTES = 256 * 1024
const SMALL_SYNC_BYTES = 4096
const WRITE_BYTES = 256 * 1024 * 1024
const COPIES = 3
const COPY_WRITE_BYTES = 1024 * 1024
const COPY_BYTES = 64 * COPY_WRITE_BYTES
/** a block's header and 100 bytes */
const BLOCK_BYTES = 180

export const limits: BenchCase = {
  name: 'limits',
  summary: 'what the machine can do: hashing, disk, loopback, streams of libp2p',

  async run ({ runs, quick, report }) {
    const add = async (
      subject: string,
      setting: string,
      unit: string,
      measure: () => Promise<number> | number
    ): Promise<void> => {
      const values: number[] = []
      for (let run = 0; run <= runs; run++) {
        const value = await measure()
        if (run > 0) {
          values.push(value)
        }
      }
      report.add({ case: 'limits', setting, subject, unit, runs: values })
    }

    await add('SHA-256', `one block of ${BLOCK_BYTES} bytes at a time, one core`, 'blocks/s', hashesPerSecond)
    await add('disk', 'positioned writes of 256 KiB, and one fsync', 'MB/s', writesPerSecond)
    await add(
      'disk',
      `durable writes of 1 MiB to each of ${COPIES} files`,
      'MB/s',
      async () => await inFolder(copiesPerSecond)
    )
    for (const [bytes, name] of [[SMALL_SYNC_BYTES, '4 KiB'], [SYNC_BYTES, '256 KiB']] as const) {
      const all: number[][] = []
      await add('disk', `write of ${name} and fsync`, 'ms, p50', async () => {
        const times = await syncTimes(bytes)
        all.push(times)
        return median(times)
      })
      report.add({
        case: 'limits',
        setting: `write of ${name} and fsync`,
        subject: 'disk',
        unit: 'ms, p99',
        runs: all.slice(1).map(times => percentile(times, 0.99))
      })
    }
    await add(
      'TCP',
      'one connection over loopback',
      'MB/s',
      async () => await loopbackBytesPerSecond(quick ? 0.3 : 1) / 1e6
    )

    for (const kind of STREAM_KINDS) {
      const figures = await measureStream(kind, { runs, seconds: quick ? 0.3 : 1 })
      report.add({
        case: 'limits',
        setting: 'one stream over loopback, 64 KiB writes',
        subject: `libp2p, ${kind}`,
        unit: 'MB/s',
        runs: figures.bytesPerSecond.map(value => value / 1e6)
      })
      report.add({
        case: 'limits',
        setting: 'one stream, 128 bytes there and back',
        subject: `libp2p, ${kind}`,
        unit: 'ms, p50',
        runs: figures.roundTrips.map(times => median(times))
      })
    }
  }
}

function hashesPerSecond (): number {
  const block = randomBytes(BLOCK_BYTES)
  const startedMs = performance.now()
  for (let index = 0; index < HASHES; index++) {
    // the fastest way through node:crypto
    hash('sha256', block, 'latin1' as 'hex')
  }

  return HASHES / (performance.now() - startedMs) * 1000
}

/** Times of a positioned write and its fdatasync, in ms. */
export async function syncTimes (bytes: number): Promise<number[]> {
  return inFile(async file => {
    const data = Buffer.alloc(bytes, 1)
    const times: number[] = []
    for (let index = 0; index < SYNCS; index++) {
      const startedMs = performance.now()
      await file.write(data, 0, bytes, index * bytes)
      await file.datasync()
      times.push(performance.now() - startedMs)
    }

    return times
  })
}

async function writesPerSecond (): Promise<number> {
  return inFile(async file => {
    const data = Buffer.alloc(SYNC_BYTES, 1)
    const startedMs = performance.now()
    for (let at = 0; at < WRITE_BYTES; at += data.length) {
      await file.write(data, 0, data.length, at)
    }
    await file.datasync()

    return WRITE_BYTES / (performance.now() - startedMs) / 1000
  })
}

/** Returns the MB per second that the disk can store in three copies, if it does nothing else. */
async function copiesPerSecond (folder: string): Promise<number> {
  const disk = new FileDisk(folder)
  const aligned = disk.alignedMemory(COPY_WRITE_BYTES)
  const data = randomFillSync(aligned ?? Buffer.alloc(COPY_WRITE_BYTES))
  const files = await Promise.all(Array.from({ length: COPIES }, async (_, copy) => await disk.open(`${copy}`, 'make')))
  try {
    const startedMs = performance.now()
    await Promise.all(files.map(async file => {
      await file.truncate(COPY_BYTES)
      for (let at = 0; at < COPY_BYTES; at += data.length) {
        if (aligned == null || !await file.writeDirect(data, at)) {
          await file.writeDurably([data], at)
        }
      }
    }))

    return COPY_BYTES / (performance.now() - startedMs) / 1000
  } finally {
    await Promise.all(files.map(async file => {
      await file.close()
    }))
  }
}

async function inFile<T> (measure: (file: Awaited<ReturnType<typeof open>>) => Promise<T>): Promise<T> {
  return await inFolder(async folder => {
    await using file = await open(join(folder, 'file'), 'w')
    return await measure(file)
  })
}

async function inFolder<T> (measure: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  try {
    return await measure(folder)
  } finally {
    await rm(folder, { recursive: true })
  }
}
