/**
 * Builds the addon with AddressSanitizer and UndefinedBehaviorSanitizer, and fuzzes that build in another process. It
 * also counts the lines that have run, because a fuzzer that never reaches a file finds nothing in it.
 */
import { spawn, spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const INSIDE = fileURLToPath(new URL('native.js', import.meta.url))
const HOOK = join(ROOT, 'scripts/stress/fuzz/use-sanitized.cjs')
const FLAGS = [
  '-std=c23',
  '-O1',
  '-g',
  '-fno-omit-frame-pointer',
  '-fsanitize=address,undefined',
  '-fno-sanitize-recover=all',
  '--coverage',
  '-fprofile-update=atomic',
  '-shared',
  '-fPIC',
  '-fvisibility=hidden'
]
/** These files parse no bytes: they only call the operating system, or assemble the addon. */
const WITHOUT_INPUT = ['addon.c', 'file_system.c', 'map.c', 'process.c']
/** These files only run on some processors. */
const OPTIONAL = ['sha256_lanes.c', 'sha256_pair.c']
/** the share of each other file's lines that must run, in percent */
const REACHED_PERCENT_MIN = 60

export interface Outcome {
  readonly failed: boolean
  readonly text: string
}

export interface Sanitized {
  /** Fails if the native code has a fault, or if the input has reached too little of a file. */
  readonly run: (seconds: number, seed: number) => Promise<Outcome>
}

/** Builds the addon in a folder. Returns how to fuzz it, or why that is impossible. */
export async function sanitized (folder: string): Promise<Sanitized | { readonly why: string }> {
  const compiler = process.env.CC ?? 'cc'
  const runtime = spawnSync(compiler, ['-print-file-name=libasan.so'], { encoding: 'utf8' })
  if (process.platform !== 'linux' || runtime.status !== 0 || !runtime.stdout.startsWith('/')) {
    return { why: 'there is no compiler with sanitizers for Linux' }
  }

  const file = join(folder, 'sanitized.node')
  const headers = join(dirname(createRequire(import.meta.url).resolve('node-api-headers')), 'include')
  const sources = sourceNames().map(name => join(ROOT, 'native', name))
  const { libzstd } = await import(join(ROOT, 'scripts/build/libzstd.js')) as {
    libzstd: (compiler: string[]) => Promise<{ objects: string[], flags: string[] }>
  }
  // libzstd would mark the unused parts of its memory as forbidden, but the addon wipes all of it
  const { objects, flags } = await libzstd([compiler, '-fsanitize=address', '-DZSTD_ASAN_DONT_POISON_WORKSPACE'])
  const built = spawnSync(compiler, [...FLAGS, ...flags, `-I${headers}`, '-o', file, ...sources, ...objects], {
    encoding: 'utf8'
  })
  if (built.status !== 0) {
    return { why: `${compiler} ended with ${built.status}: ${built.stderr.trim().split('\n', 1)[0]}` }
  }

  return {
    run: async (seconds, seed) => {
      const child = spawn(process.execPath, ['--require', HOOK, INSIDE, String(seconds), String(seed)], {
        // ignore leaks of Node.js itself at its exit
        env: {
          ...process.env,
          LD_PRELOAD: runtime.stdout.trim(),
          ASAN_OPTIONS: 'detect_leaks=0',
          CATENARY_SANITIZED: file
        },
        stdio: ['ignore', 'pipe', 'pipe']
      })
      let text = ''
      for (const stream of [child.stdout, child.stderr]) {
        stream.setEncoding('utf8').on('data', (part: string) => {
          text += part
        })
      }
      const code = await new Promise<number | null>(resolve => {
        child.once('close', resolve)
      })

      if (code !== 0) {
        return { failed: true, text: text.trim() }
      }
      const reach = reachIn(folder)

      return { failed: reach.failed, text: text + reach.text }
    }
  }
}

function sourceNames (): string[] {
  return readdirSync(join(ROOT, 'native')).filter(name => name.endsWith('.c'))
}

/** Reports the share of each file's lines that has run, from the counters that the build has left in its folder. */
function reachIn (folder: string): Outcome {
  const counters = readdirSync(folder).filter(name => name.endsWith('.gcda'))
  const gcov = process.env.GCOV ?? 'gcov'
  const { stdout, error } = spawnSync(gcov, ['--no-output', ...counters], {
    cwd: folder,
    env: { ...process.env, LC_ALL: 'C' },
    encoding: 'utf8'
  })
  if (error != null) {
    return { failed: true, text: `Could not run ${gcov}: ${error.message}. Set GCOV to the one of your compiler` }
  }
  const percents = new Map<string, number>()
  for (const [, path, percent] of stdout.matchAll(/^File '(.*)'\nLines executed:([\d.]+)%/gm)) {
    percents.set(basename(path!), Math.round(Number(percent)))
  }
  const names = sourceNames().filter(name => !WITHOUT_INPUT.includes(name))
  const missed = names.filter(name => !OPTIONAL.includes(name) && (percents.get(name) ?? 0) < REACHED_PERCENT_MIN)
  const lines = [`lines reached: ${names.map(name => `${percents.get(name) ?? 0} % of ${name}`).join(', ')}`]
  if (missed.length > 0) {
    lines.push(
      `The input has reached less than ${REACHED_PERCENT_MIN} % of ${missed.join(', ')}. ` +
        'Fuzz for longer, or add calls to scripts/stress/fuzz/native.ts'
    )
  }

  return { failed: missed.length > 0, text: lines.join('\n') }
}
