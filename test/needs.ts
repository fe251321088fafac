/** Skips tests that need something that this machine doesn't have, and prints why. */
import { spawnSync } from 'node:child_process'
import { IS_LINUX, IS_WINDOWS } from '../src/base/platform.js'

const FEATURES = {
  '/proc': () => IS_LINUX,
  '/dev/full': () => IS_LINUX,
  'more loopback addresses than 127.0.0.1': () => IS_LINUX,
  'GNU dd': () => printsVersion('dd', 'coreutils'),
  'script of util-linux': () => printsVersion('script', 'util-linux'),
  zsh: () => printsVersion('zsh', 'zsh'),
  fish: () => printsVersion('fish', 'fish'),
  'a Unix shell': () => !IS_WINDOWS,
  'Unix signals': () => !IS_WINDOWS,
  'Unix error numbers': () => !IS_WINDOWS,
  'removal of open files': () => !IS_WINDOWS,
  'memory maps': () => !IS_WINDOWS,
  'file modes': () => !IS_WINDOWS,
  'symbolic links': () => !IS_WINDOWS
}

/** Skips the current test unless this machine has the feature. In a `before` hook, it skips the whole suite. */
export function needs (running: Mocha.Context, feature: keyof typeof FEATURES): void {
  if (!FEATURES[feature]()) {
    process.stderr.write(`\nskipped, because it needs ${feature}: ${running.test?.fullTitle()}\n`)
    running.skip()
  }
}

function printsVersion (program: string, maker: string): boolean {
  const { status, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' })

  return status === 0 && stdout.includes(maker)
}
