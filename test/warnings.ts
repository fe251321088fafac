/**
 * Many tests provoke Catenary's warnings, so these are printed only after a test that has failed. Unexpected warnings
 * of Node.js and of libraries are always printed.
 */
const printers = process.listeners('warning')
let held: Error[] = []

function print (warning: Error): void {
  printers.forEach(printer => {
    printer(warning)
  })
}

process.removeAllListeners('warning').on('warning', warning => {
  // kafkajs 2.2.4 sets a timer for a throttle that it never got, which later versions of Node.js report
  const isOfKafkaJs = warning.name === 'TimeoutNegativeWarning' && warning.stack?.includes('kafkajs') === true
  if (warning.name === 'CatenaryWarning' || isOfKafkaJs) {
    held.push(warning)
  } else {
    print(warning)
  }
})

export const mochaHooks = {
  afterEach (this: Mocha.Context) {
    if (this.currentTest?.isFailed() === true) {
      held.forEach(print)
    }
    held = []
  }
}
