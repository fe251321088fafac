/** Lets both readers follow a stream through a killed node, a trim, an erasure and a restore. */
import { deepStrictEqual, match, strictEqual } from 'node:assert'
import { join } from 'node:path'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { erasedInCluster } from '../../../test/cluster/erasure-reports.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { LocalCluster } from '../../../test/cluster/local-cluster.js'
import { runCommand } from '../../../test/cluster/run-command.js'
import { CHECKOUT, outputOfTool } from './installed-packages.js'
import { trueLinesOf } from './reader-program.js'
import type { Stream } from '../../../src/api/surface.js'
import type { ProcessCluster } from '../../../test/cluster/process-cluster.js'
import type { ReaderArguments, ReaderProgram, RunningReader } from './reader-program.js'

/** On a busy machine, the restore takes about as long as a reader tries by default. */
const OUTAGE_SECONDS_MAX = 240

class FollowedStream {
  stream: Stream
  /** the line of every record that was appended */
  readonly lines: string[] = []
  readonly followers: readonly RunningReader[]
  readonly #readers: readonly ReaderProgram[]
  readonly #given: ReaderArguments

  constructor (stream: Stream, readers: readonly ReaderProgram[], urls: readonly string[], recoveryKey: string) {
    this.stream = stream
    this.#readers = readers
    this.#given = { stream, urls }
    const options = ['--follow', `--recovery-key=${recoveryKey}`]
    this.followers = readers.map(reader => reader.start({ stream, urls, options, retrySeconds: OUTAGE_SECONDS_MAX }))
  }

  /** Appends two records, and waits until the followers have printed them. */
  async append (): Promise<{ token: string, height: number }> {
    const first = await this.stream.append({ key: 'ada', value: `{"number":${this.lines.length}.0}` })
    await this.stream.append({ value: 'signed' }, { sign: true })
    this.lines.push(...await trueLinesOf(this.stream, first.token))
    for (const { output } of this.followers) {
      await eventually('a follower has all records', () => output.lines.length >= this.lines.length || 'code' in output)
      deepStrictEqual(output.lines, this.lines, `a follower has other records: ${output.errors}`)
    }

    return first
  }

  /** Runs a new read with each reader. */
  async expectRead (options: string[], expected: readonly string[] | RegExp, stream = this.stream): Promise<void> {
    await Promise.all(this.#readers.map(async reader => {
      const { code, lines, errors } = await reader.read({ ...this.#given, stream, options })
      if (expected instanceof RegExp) {
        match(errors, expected)
        strictEqual(code, 1)
      } else {
        deepStrictEqual([code, lines], [0, expected], `${reader.language} has read ${lines.join('\n')} ${errors}`)
      }
    }))
  }
}

export async function followThroughFaults (
  cluster: ProcessCluster,
  readers: readonly ReaderProgram[],
  passed: (step: string) => void
): Promise<void> {
  const client = await cluster.operator()
  const followed = new FollowedStream(
    await client.createStream('followed'),
    readers,
    cluster.httpServers,
    client.peerId
  )
  const { stream, lines } = followed
  try {
    const trimmed = await followed.append()
    const master = await cluster.masterOf(client, stream)
    await master.kill('SIGKILL')
    await followed.append()
    await master.restart()
    passed('both readers follow while the master is killed')

    await stream.trim({ before: 'end' })
    const erased = await followed.append()
    await followed.expectRead([], lines.slice(-2))
    await followed.expectRead([`--after=${erased.token}`], lines.slice(-1))
    await followed.expectRead([`--after=${trimmed.token}`], /TrimmedError \(status 410\)/)
    passed('both readers follow through a trim, and refuse a trimmed token')

    const marked = lines.at(-2)!.replace(/"key":.*/, '"key":null,"headers":[],"erased":true}')
    await stream.erase([erased.height], { delayMs: 0 })
    await erasedInCluster(stream)
    await followed.append()
    await followed.expectRead([], [marked, ...lines.slice(-3)])
    passed('both readers follow through an erasure, and later report the erased record')

    await followThroughRestore(cluster, followed, passed)
  } finally {
    for (const follower of followed.followers) {
      follower.stop()
    }
  }
}

async function followThroughRestore (
  former: ProcessCluster,
  followed: FollowedStream,
  passed: (step: string) => void
): Promise<void> {
  const [backup, keyFile] = [join(former.dir, 'backup'), join(former.dir, OPERATOR_KEY_FILE)]
  const client = await former.operator()
  const shortened = await client.createStream('shortened')
  await shortened.append({ value: 'kept' })
  const kept = await followed.append()
  const access = ['--key', keyFile, '--peer', former.node(0).addresses[0]!]
  await outputOfTool(
    former.dir,
    process.execPath,
    join(CHECKOUT, 'dist/src/bin/catenary.js'),
    'backup',
    backup,
    ...access
  )
  const lost = await shortened.append({ value: 'lost' })
  await Promise.all(former.nodes.map(async node => await node.kill('SIGKILL')))

  const httpPorts = former.httpServers.map(url => Number(new URL(url).port))
  const cluster = await LocalCluster.restore(backup, former.size, { keyFile, httpPorts })
  try {
    const { code, stderr } = await runCommand(cluster, ['restore', backup, '--yes'])
    strictEqual(code, 0, stderr)
    followed.stream = await (await cluster.operator()).openStream(followed.stream.name)
    await followed.append()
    passed('both readers follow through a restore')

    const accepting = `--recovery-key=${client.peerId}`
    await followed.expectRead([`--after=${kept.token}`, accepting], followed.lines.slice(-3))
    await followed.expectRead([`--after=${kept.token}`], /it rests on the recovery b\w+, which isn't accepted/)
    await followed.expectRead([`--after=${lost.token}`, accepting], /\(status 4\d\d\)/, shortened)
    passed("both readers refuse a restore that isn't accepted, and a token that it has lost")

    const [recovery] = await followed.stream.recoveries()
    await followed.stream.lock()
    for (const follower of followed.followers) {
      const { code, lines, errors } = await follower.ended
      deepStrictEqual([code, lines], [0, followed.lines], `a follower has ended with ${code}: ${errors}`)
      match(errors, new RegExp(`recovery {2}${recovery!.id}: cut at height ${recovery!.cut}, continued at`))
    }
    passed('both readers have reported the restore, and end with the lock')
  } finally {
    await cluster.stop()
  }
}
