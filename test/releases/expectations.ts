/** Compares what this build finds in frozen files with what their own build has found there. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { RELEASES } from './release.js'

/** the version whose data directories don't open, and are migrated through a backup */
export const MIGRATED_VERSION = '0.4.0'
/** A restore adds a recovery to each stream, and transactional producers start again. */
export const NOT_RESTORED = ['recoveries', 'Kafka transactions', 'published logs']

export function frozenJson (version: string, name: string): unknown {
  return JSON.parse(readFileSync(join(RELEASES, version, name), 'utf8'))
}

/** Lets the present suite run a minute after the frozen nodes were stopped, so that nothing has expired. */
export function runsJustAfter (frozenAt: string): void {
  const nowMicros = systemClock.nowMicros.bind(systemClock)

  before(() => {
    const behindMicros = nowMicros() - (Date.parse(frozenAt) + 60_000) * 1000
    systemClock.nowMicros = () => nowMicros() - behindMicros
  })

  after(() => {
    systemClock.nowMicros = nowMicros
  })
}

/** Returns a value without the fields of objects that a later build has added. */
function asKnownTo (expected: unknown, actual: unknown): unknown {
  if (typeof expected !== 'object' || typeof actual !== 'object' || expected == null || actual == null) {
    return actual
  }
  const of = (value: object, key: string | number): unknown => (value as Record<string, unknown>)[key]

  return Array.isArray(actual)
    ? actual.map((item, index) => asKnownTo(of(expected, index), item))
    : Object.fromEntries(Object.keys(expected).map(key => [key, asKnownTo(of(expected, key), of(actual, key))]))
}

export function expectSame (actual: unknown, expected: unknown): void {
  expect(asKnownTo(expected, JSON.parse(JSON.stringify(actual)))).to.deep.equal(expected)
}
