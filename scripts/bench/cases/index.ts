/** All cases, in the order in which they run. Cases that need the same clusters follow each other. */
import { append } from './append.js'
import { archive } from './archive.js'
import { catchUp } from './catch-up.js'
import { commands } from './commands.js'
import { compaction } from './compaction.js'
import { directory } from './directory.js'
import { failover } from './failover.js'
import { groups } from './groups.js'
import { http } from './http.js'
import { ids } from './ids.js'
import { importing } from './import.js'
import { signatures } from './signatures.js'
import { kafka } from './kafka.js'
import { keys } from './keys.js'
import { selectors } from './selectors.js'
import { ownTimes } from './own-times.js'
import { partitions } from './partitions.js'
import { pipelines } from './pipelines.js'
import { read } from './read.js'
import { readers } from './readers.js'
import { share } from './share.js'
import { staged, transactions } from './transactions.js'
import type { BenchCase } from '../harness/case.js'

export const CASES: readonly BenchCase[] = [
  directory,
  append,
  read,
  groups,
  pipelines,
  partitions,
  keys,
  selectors,
  commands,
  readers,
  catchUp,
  http,
  ids,
  importing,
  ownTimes,
  signatures,
  compaction,
  transactions,
  staged,
  archive,
  kafka,
  share,
  failover
]
