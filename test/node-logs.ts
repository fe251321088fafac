/** Keeps the newest lines that the nodes of a test have logged, and prints them if the test fails. */
import { existsSync, readFileSync } from 'node:fs'
import { systemClock } from '../src/base/clock.js'
import type { LogLine } from '../src/observe/log-lines.js'

/** enough for some elections of five nodes, and few enough to leave the failure itself visible */
const LINES_MAX = 200
/** of each node that is a process of its own */
const FILE_LINES_MAX = 40

let lines: string[] = []
/** the log files of nodes that run in processes of their own, with the nodes' names */
const files = new Map<string, string>()

/** the waits in progress. Mocha's own limit may end a test before a wait has reached its limit */
const waits = new Set<{ readonly what: string }>()

/** Returns the result of a wait. If the test fails meanwhile, the output names what it was waiting for. */
export async function namedWait<T> (what: string, waiting: Promise<T>): Promise<T> {
  const wait = { what }
  waits.add(wait)
  try {
    return await waiting
  } finally {
    waits.delete(wait)
  }
}

/** Keeps a line of a node in this process, unless it is for debugging. */
export function keepLogLine (node: string, { level, part, message, stack }: LogLine): void {
  if (level !== 'debug') {
    const time = new Date(systemClock.nowMicros() / 1000).toISOString()
    keepLogText(node, `${time} ${level} ${part}: ${stack == null ? message : `${message}\n${stack}`}`)
  }
}

/** Includes the end of a node's log file, until the returned function is called, which keeps that end. */
export function watchLogFile (node: string, path: string): () => void {
  files.set(path, node)

  return () => {
    keepEndOf(node, path)
    files.delete(path)
  }
}

function keepEndOf (node: string, path: string): void {
  if (existsSync(path)) {
    const logged = readFileSync(path, 'utf8').split('\n').filter(line => line !== '')
    for (const line of logged.slice(-FILE_LINES_MAX)) {
      keepLogText(node, line)
    }
  }
}

function keepLogText (node: string, text: string): void {
  lines.push(`${node}: ${text}`)
  if (lines.length > LINES_MAX) {
    lines.shift()
  }
}

/** Returns the lines that were kept, and forgets them. */
export function takeLines (): string {
  files.forEach((node, path) => {
    keepEndOf(node, path)
  })

  return lines.splice(0).join('\n')
}

/** Returns the error of a wait that has timed out. Its cause has the logs, so mocha also prints them for a hook. */
export function timeoutError (message: string): Error {
  const logs = takeLines()
  if (logs === '') {
    return new Error(message)
  }

  return new Error(message, { cause: { message: '', stack: `The nodes have logged:\n${logs}` } })
}

export const mochaHooks = {
  afterEach (this: Mocha.Context) {
    if (this.currentTest?.isFailed() === true) {
      for (const { what } of waits) {
        console.error(`\n"${this.currentTest.fullTitle()}" has failed while it was waiting for this: ${what}`)
      }
      const logs = takeLines()
      if (logs !== '') {
        console.error(`\n"${this.currentTest.fullTitle()}" has failed. The nodes have logged:\n${logs}`)
      }
    }
    lines = []
    waits.clear()
  }
}
