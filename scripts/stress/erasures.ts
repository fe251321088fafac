/** Makes many requests for erasures on a virtual cluster, and then restarts, repairs and restores that cluster. */
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { SETTLED_KEPT } from '../../src/cluster/state/erasures.js'
import { ManyErasures } from '../../test/cluster/many-erasures.js'
import { scriptArguments } from '../script-arguments.js'

const { count } = scriptArguments(
  'Erases records one by one, and checks that nothing brings them back.',
  cli =>
    cli.option('count', {
      ...numberOption({ min: 2 * SETTLED_KEPT + 1, max: 1_000_000, whole: true }, 'The number of requests'),
      default: 200_000
    })
)

await ManyErasures.run(count, line => {
  console.log(`${Math.round(performance.now() / 1000)} s: ${line}`)
})
