/**
 * `npm run bench:full-failover`: kills one of three servers that have thousands of partitions, and measures how long
 * Kafka's Java producer then needs to write to all partitions. It runs against Catenary and against Kafka.
 */
import { resolve } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { scriptArguments } from '../script-arguments.js'
import { Java } from './kafka/java.js'
import { CATENARY, KAFKA, withSystem } from './kafka/systems.js'

const PROGRAM = resolve(import.meta.dirname, '../../../scripts/bench/sizes/AllPartitions.java')
const PROGRAM_TIMEOUT_MS = 30 * 60_000

const { partitions } = scriptArguments(
  'Kills a server with many partitions, and measures until all of them have accepted a write. Needs Java and Maven.',
  cli =>
    cli.option('partitions', {
      ...numberOption({ min: 200, max: 20_000 }, 'The number of partitions, rounded down to a multiple of 200'),
      default: 5_000
    })
)
const java = await Java.withKafka()

for (const system of [CATENARY, KAFKA]) {
  await withSystem(system, java, async servers => {
    const victim = servers.processes.at(-1)!
    const output = await java.run(PROGRAM, [servers.bootstrap, partitions, victim.pid], PROGRAM_TIMEOUT_MS)
    const [usual, afterKill] = output.trim().split(' ').map(seconds => Number(seconds).toFixed(1))
    console.log(`${system.name}: a write to all partitions takes ${usual} s, and ${afterKill} s after the kill`)
  })
}
