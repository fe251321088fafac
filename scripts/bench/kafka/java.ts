/** Runs the classes of Apache Kafka: its broker and its tools. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const execute = promisify(execFile)

const RUN_SCRIPT = fileURLToPath(new URL('../../../../scripts/checks/kafka-java/run.sh', import.meta.url))
const TOOL_TIMEOUT_MS = 300_000

export class Java {
  /** the options that every JVM needs to run Kafka's classes */
  readonly options: readonly string[]

  private constructor (classPath: string) {
    this.options = ['-cp', classPath, '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn']
  }

  /** Downloads Kafka with Maven, unless it is cached. */
  static async withKafka (): Promise<Java> {
    return new Java((await execute(RUN_SCRIPT, ['--classpath', 'kafka'])).stdout.trim())
  }

  /** Runs a class or a source file, and returns what it printed. @throws {Error} if it fails, or takes too long */
  async run (name: string, args: ReadonlyArray<string | number>, timeoutMs = TOOL_TIMEOUT_MS): Promise<string> {
    const running = execute('java', ['-XX:+UseParallelGC', '-Xmx1g', ...this.options, name, ...args.map(String)], {
      maxBuffer: 2 ** 28,
      timeout: timeoutMs
    })
    const kill = (): void => {
      running.child.kill('SIGKILL')
    }
    process.once('exit', kill)
    try {
      return (await running).stdout
    } finally {
      process.off('exit', kill)
    }
  }
}
