// Follows a stream in a web page, and verifies every record in the browser.
//
//   catenary console --page examples/browser
import { connect } from './client.js'

const state = document.querySelector('#state')
const records = document.querySelector('#records')

try {
  // If a node sends invalid data, the client continues with another one.
  const log = await connect(node => {
    state.textContent = `Node ${node} has sent invalid data`
  })
  const greetings = await log.openStream('greetings')

  // From the stream's id, through the signatures of every seal, to the last record.
  const { to } = await greetings.verify()
  state.textContent = `Verified ${to} ${to === 1 ? 'record' : 'records'}. New ones appear here as they are written:`

  // The hash of each further record links it to those before.
  for await (const record of greetings.stream({ last: 10, follow: true })) {
    const item = document.createElement('li')
    item.textContent = record.text() // never innerHTML: anyone who may append chooses this text
    records.prepend(item)
  }
} catch (err) {
  state.textContent = err.message
}
