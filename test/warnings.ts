/**
 * Many tests provoke Catenary's warnings, so these are printed only after a test that has failed. Warnings of Node.js
 * and of libraries are always printed.
 */
const printers = process.listeners('warning')
let held: Error[] = []

function print (warning: Error): void {
  printers.forEach(printer => {
    printer(warning)
  })
}

process.removeAllListeners('warning').on('warning', warning => {
  if (warning.name === 'CatenaryWarning') {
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
