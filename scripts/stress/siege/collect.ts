/**
 * Loaded into the nodes: collects their garbage on a signal, so that what is measured is what they hold,
 * and not what V8 has put off.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

process.on('SIGUSR2', () => {
  collect()
})
