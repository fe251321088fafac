/** Is loaded into a node. On SIGUSR2, it writes the bytes that the process uses to `catenary-heap-<pid>`. */
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { usedBytes } from '../harness/heap.js'

process.on('SIGUSR2', () => {
  writeFileSync(join(tmpdir(), `catenary-heap-${process.pid}`), String(usedBytes()))
})
