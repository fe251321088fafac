/** Runs `MirrorReader.java` with the libraries of a Kafka installation. Each request and answer is a line of JSON. */
import { spawn } from 'node:child_process'
import { access, readdir } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { InvalidArgumentError } from '../../base/errors.js'
import { MODULE_URL } from '../../base/module-url.js'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import type {
  Clusters,
  ClusterState,
  GroupOffset,
  PartitionOffsets,
  RecordDigest,
  Side,
  TopicPartition
} from './types.js'

const PROGRAM = fileURLToPath(new URL('../../../src/features/mirror/MirrorReader.java', MODULE_URL))
/** how much of Java's last messages is kept for an error, in characters */
const LOG_LENGTH_MAX = 600
/** Answers begin with this text. Java's options and agents can print other lines. */
const ANSWER = 'answer '

export interface MirrorReaderOptions {
  /** the path of MirrorMaker's file */
  readonly file: string
  /** the folder of the Kafka installation, which contains `libs` */
  readonly kafkaHome: string
  /** `JAVA_HOME`, `CLASSPATH` and `KAFKA_OPTS` have the same meaning as for Kafka's scripts */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly signal: AbortSignal
}

export class MirrorReader implements Clusters {
  readonly #java: ChildProcessWithoutNullStreams
  readonly #lines: AsyncIterator<string>
  readonly #closed: Promise<unknown>
  readonly #signal: AbortSignal
  #log = ''

  private constructor ({ file, kafkaHome, env, signal }: MirrorReaderOptions) {
    const java = env.JAVA_HOME == null || env.JAVA_HOME === '' ? 'java' : join(env.JAVA_HOME, 'bin', 'java')
    const classPath = [join(kafkaHome, 'libs', '*'), env.CLASSPATH ?? []].flat().join(delimiter)
    const options = env.KAFKA_OPTS?.match(/\S+/g) ?? []
    this.#signal = signal
    this.#java = spawn(java, [...options, '-cp', classPath, PROGRAM, file], { env, signal })
    this.#closed = new Promise(resolve => this.#java.once('close', resolve))
    this.#java.on('error', err => this.#note(err.message))
    this.#java.stderr.setEncoding('utf8').on('data', (text: string) => this.#note(text))
    this.#java.stdin.on('error', () => {/* the missing answer is reported */})
    this.#lines = createInterface({ input: this.#java.stdout })[Symbol.asyncIterator]()
  }

  /** Starts Java. @throws {InvalidArgumentError} if the file or Kafka's libraries are missing */
  static async start (options: MirrorReaderOptions): Promise<MirrorReader> {
    const { file, kafkaHome } = options
    await access(file).catch(() => {
      throw new InvalidArgumentError(`${file} can't be read. Name the file with which MirrorMaker runs`)
    })
    const libraries = await readdir(join(kafkaHome, 'libs')).catch(() => [])
    if (!libraries.some(name => name.startsWith('connect-mirror'))) {
      throw new InvalidArgumentError(`${kafkaHome} has no MirrorMaker. Name the folder that has Kafka's bin and libs`)
    }

    return new MirrorReader(options)
  }

  async describe (side: Side): Promise<ClusterState> {
    return await this.#ask({ call: 'describe', side })
  }

  async *read (side: Side, partition: TopicPartition & PartitionOffsets): AsyncIterable<readonly RecordDigest[]> {
    for (let from = partition.start; from < partition.stableEnd;) {
      const page = await this.#ask<{ records: RecordDigest[], next: number }>({
        call: 'read',
        side,
        ...partition,
        from
      })
      yield page.records.filter(({ offset }) => offset < partition.stableEnd)
      from = page.next
    }
  }

  async setOffsets (group: string, offsets: readonly GroupOffset[]): Promise<void> {
    await this.#ask({ call: 'setOffsets', side: 'copy', group, offsets })
  }

  async deleteOffsets (group: string, partitions: readonly TopicPartition[]): Promise<void> {
    await this.#ask({ call: 'deleteOffsets', side: 'copy', group, partitions })
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    this.#java.kill()
    await this.#closed
  }

  #note (text: string): void {
    this.#log = (this.#log + text).slice(-LOG_LENGTH_MAX)
  }

  async #ask<T> (request: object): Promise<T> {
    this.#java.stdin.write(`${JSON.stringify(request)}\n`)
    for (let line = await this.#lines.next(); line.done !== true; line = await this.#lines.next()) {
      if (line.value.startsWith(ANSWER)) {
        const answer = JSON.parse(line.value.slice(ANSWER.length)) as T & { error?: string }
        if (answer.error != null) {
          throw new InvalidArgumentError(answer.error)
        }
        return answer
      }
    }
    await this.#closed
    this.#signal.throwIfAborted()
    const log = this.#log.replaceAll(/\s+/g, ' ').trim()

    throw new InvalidArgumentError(
      `Kafka's client could not run: ${log}. It needs Kafka 4.1 or later, and a JDK 17 or later in JAVA_HOME or on the PATH`
    )
  }
}
