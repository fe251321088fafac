// Mocha's root hooks, which append each file's duration as a line of JSON to the file CATENARY_TEST_TIMINGS.
import { appendFileSync } from 'node:fs'

let beganMs = 0

/** @type {Mocha.RootHookObject} */
export const mochaHooks = {
  beforeAll () {
    beganMs = performance.now()
  },

  /** @this {Mocha.Context} */
  afterAll () {
    const { suites = [], tests = [] } = this.test?.parent ?? {}
    const [file, ...others] = new Set([...suites, ...tests].map(({ file }) => file))
    const timingsFile = process.env.CATENARY_TEST_TIMINGS
    // With `--jobs 1`, Mocha runs these hooks once for all files.
    if (timingsFile != null && others.length === 0) {
      const seconds = Math.round((performance.now() - beganMs) / 100) / 10
      appendFileSync(timingsFile, `${JSON.stringify({ file, seconds })}\n`)
    }
  }
}
