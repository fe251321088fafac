/** Finds and installs the programs that the checks of logins run. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

export const SCRIPTS = join(import.meta.dirname, '../../../../scripts/checks')
/** options that shorten the start of a JVM */
export const JVM = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'catenary-logins')

export function kafkaClassPath (): string {
  return execFileSync(join(SCRIPTS, 'kafka-java/run.sh'), ['--classpath', 'kafka'], { encoding: 'utf8' }).trim()
}

/** Installs a package of npm into the cache unless it is there, and returns the folder. */
export function npmPackage (name: string, version: string): string {
  const prefix = join(CACHE, `${name}-${version}`)
  const folder = join(prefix, 'node_modules', name)
  if (!existsSync(folder)) {
    execFileSync('npm', ['install', '--prefix', prefix, '--ignore-scripts', '--no-audit', `${name}@${version}`], {
      stdio: 'pipe'
    })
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
