// Mocha's reporter `dot`, which also appends each failure as a line of JSON to the file CATENARY_TEST_FAILURES.
// It prints each failure's title immediately, because CI may stop a job before Mocha has listed its failures.
const { appendFileSync } = require('node:fs')
const { reporters, Runner } = require('mocha')

module.exports = class NotingReporter extends reporters.Dot {
  constructor (runner, options) {
    super(runner, options)
    runner.on(Runner.constants.EVENT_TEST_FAIL, (test, err) => {
      const failure = { file: test.file, title: test.fullTitle(), error: err.stack ?? err.message }
      appendFileSync(process.env.CATENARY_TEST_FAILURES, `${JSON.stringify(failure)}\n`)
      console.log(`\nFailed: ${failure.title}`)
    })
  }
}
