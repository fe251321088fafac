/** The addon built once more with AddressSanitizer and UndefinedBehaviorSanitizer, and a process that uses that one. */
import { spawn, spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const INSIDE = fileURLToPath(new URL('native.js', import.meta.url))
const HOOK = join(ROOT, 'scripts/stress/fuzz/use-sanitized.cjs')
const FLAGS = [
  '-std=c11',
  '-O1',
  '-g',
  '-fno-omit-frame-pointer',
  '-fsanitize=address,undefined',
  '-fno-sanitize-recover=all',
  '-shared',
  '-fPIC',
  '-fvisibility=hidden'
]

export interface Sanitized {
  /** Resolves with what to say of it. */
  readonly run: (seconds: number, seed: number) => Promise<{ readonly failed: boolean, readonly text: string }>
}

/** Returns how to run it, or why that is impossible. */
export async function sanitized (folder: string): Promise<Sanitized | { readonly why: string }> {
  const compiler = process.env.CC ?? 'cc'
  const runtime = spawnSync(compiler, ['-print-file-name=libasan.so'], { encoding: 'utf8' })
  if (process.platform !== 'linux' || runtime.status !== 0 || !runtime.stdout.startsWith('/')) {
    return { why: 'there is no compiler with sanitizers for Linux' }
  }

  const file = join(folder, 'sanitized.node')
  const headers = join(dirname(createRequire(import.meta.url).resolve('node-api-headers')), 'include')
  const sources = readdirSync(join(ROOT, 'native')).filter(name => name.endsWith('.c')).map(name =>
    join(ROOT, 'native', name)
  )
  const { libzstd } = await import(join(ROOT, 'scripts/build/libzstd.js')) as {
    libzstd: (compiler: string[]) => Promise<{ objects: string[], flags: string[] }>
  }
  const { objects, flags } = await libzstd([compiler, '-fsanitize=address'])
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

      return { failed: code !== 0, text: text.trim() }
    }
  }
}
