/** Finds the declarations of all native calls and streams of messages, including those of new tables. */
import { readdirSync } from 'node:fs'
import { NotAllowedError } from '../../src/base/errors.js'
import { localCalls } from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import type { Use } from '../../src/access/rights.js'
import type { Calls, Guard } from '../../src/protocols/wire/calls.js'

type Table = Calls<Record<string, unknown>, Record<string, object>>

const SOURCE = new URL('../../src/', import.meta.url)

export interface NativeCall extends Use {
  /** undefined for a stream of messages, whose service checks the right itself */
  readonly table?: Table
}

/** Returns the calls by their names, and the streams of messages by their protocols. */
export async function allCalls (): Promise<Map<string, NativeCall>> {
  const calls = new Map<string, NativeCall>()
  const files = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })
    .filter(file => /^(protocols|features)\b.*\bcalls\.js$/.test(file))
  for (const file of files) {
    for (const one of Object.values<Table | Use & { protocol?: string }>(await import(new URL(file, SOURCE).href))) {
      if ('calls' in one) {
        for (const [name, call] of Object.entries(one.calls)) {
          calls.set(name, { ...call, table: one })
        }
      } else if (one.protocol != null) {
        calls.set(one.protocol, one)
      }
    }
  }

  return calls
}

/** Returns true if a peer's request gets past the guard. */
export async function passes (
  table: Table,
  name: string,
  request: unknown,
  peer: string,
  guard: Guard
): Promise<boolean> {
  const calls = localCalls(table, { [name]: async () => ({}) }, peer, guard)
  try {
    await calls[name]!({ peerId: 'node', addresses: [] }, request, giveUpSignal())
    return true
  } catch (err) {
    if (err instanceof NotAllowedError) {
      return false
    }
    throw err
  }
}
