/** Finds and installs the programs that the checks of logins run. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'

export const SCRIPTS = join(import.meta.dirname, '../../../../scripts/checks')
/** options that shorten the start of a JVM */
export const JVM = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'catenary-logins')

export function kafkaClassPath (): string {
  return execFileSync(join(SCRIPTS, 'kafka-java/run.sh'), ['--classpath', 'kafka'], { encoding: 'utf8' }).trim()
}

/**
 * Starts one broker of Kafka with its standard authorizer, and `User:admin` as its super user. Runs `use`, and
 * kills the broker.
 *
 * @param settings - lines of the broker's properties, with the listeners SASL_PLAINTEXT and CONTROLLER
 */
export async function withKafka<T> (
  folder: string,
  settings: string,
  jvmOptions: readonly string[],
  use: () => Promise<T>
): Promise<T> {
  const properties = join(folder, 'server.properties')
  await writeFile(
    properties,
    `
    process.roles=broker,controller
    node.id=1
    inter.broker.listener.name=SASL_PLAINTEXT
    controller.listener.names=CONTROLLER
    log.dirs=${folder}/data
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users=User:admin
    sasl.mechanism.inter.broker.protocol=PLAIN
    sasl.mechanism.controller.protocol=PLAIN
    ${settings}`
  )
  const jvm = [...JVM, '-cp', kafkaClassPath(), ...jvmOptions]
  const format = ['kafka.tools.StorageTool', 'format', '-t', 'ZGlmZmVyZW50aWFsLTQuNA', '-c', properties]
  execFileSync('java', [...jvm, ...format], { stdio: 'pipe' })
  const broker = spawn('java', [...jvm, 'kafka.Kafka', properties], { stdio: ['ignore', 'ignore', 'pipe'] })
  const closed = once(broker, 'close')
  const started = Promise.withResolvers<void>()
  const log: string[] = []
  createInterface({ input: broker.stderr }).on('line', line => {
    log.push(line)
    if (line.includes('Kafka Server started')) {
      started.resolve()
    }
  }).on('close', () => {
    started.reject(new Error(`Kafka didn't start:\n${log.slice(-40).join('\n')}`))
  })
  try {
    await started.promise
    return await use()
  } finally {
    broker.kill('SIGKILL')
    await closed
  }
}

/**
 * Installs a package of npm into the cache unless it is there, and returns the folder.
 *
 * @param companions - further packages as `NAME@VERSION`, which must share their dependencies with this one
 */
export function npmPackage (name: string, version: string, ...companions: readonly string[]): string {
  const prefix = join(CACHE, `${name}-${version}`)
  const folder = join(prefix, 'node_modules', name)
  if (!existsSync(folder)) {
    const packages = [`${name}@${version}`, ...companions]
    execFileSync('npm', ['install', '--prefix', prefix, '--ignore-scripts', '--no-audit', ...packages], {
      stdio: 'pipe'
    })
  }

  return folder
}

/** Builds the program of a Go module into the cache unless it is there, and returns the program's folder. */
export function goProgram (module: string, version: string): string {
  const folder = join(CACHE, `${basename(module)}-${version}`)
  const program = join(folder, basename(module))
  if (!existsSync(program)) {
    // `go install` would refuse a module that replaces one of its dependencies.
    const download = execFileSync('go', ['mod', 'download', '-json', `${module}@${version}`], { encoding: 'utf8' })
    const { Dir: source } = JSON.parse(download) as { Dir: string }
    execFileSync('go', ['-C', source, 'build', '-buildvcs=false', '-o', program, '.'], { stdio: 'pipe' })
  }

  return folder
}

/** Installs a package of Python into the cache unless it is there, and returns the value for `PYTHONPATH`. */
export function pythonPackage (name: string, version: string): string {
  const folder = join(CACHE, `${name}-${version}`)
  if (!existsSync(folder)) {
    execFileSync('python3', ['-m', 'pip', 'install', '--target', folder, `${name}==${version}`], { stdio: 'pipe' })
  }

  return folder
}
