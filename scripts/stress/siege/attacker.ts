/** The stranger: one attack, in a process and a network of its own. */
import { writeFile } from 'node:fs/promises'
import { constants, setPriority } from 'node:os'
import { attack } from './attacks.js'
import type { AttackOptions } from './options.js'

// a real attacker has a machine of its own: here it gets the CPU time that the others leave
setPriority(constants.priority.PRIORITY_LOW)
// Linux may share the CPU between sessions first, and each node has its own (see "The autogroup feature" in sched(7))
await writeFile('/proc/self/autogroup', `${constants.priority.PRIORITY_LOW}`).catch(() => {/* it doesn't here */})
const options = JSON.parse(process.argv[2]!) as AttackOptions
// calls that still hang at the end no longer count as attacks
setTimeout(() => {
  process.exit(0)
}, (options.seconds + 15) * 1000).unref()
process.once('disconnect', () => {
  process.exit(1)
})

const outcome = await attack(options)
process.send!(outcome, () => {
  process.exit(0)
})
