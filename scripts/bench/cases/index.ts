/**
 * All cases, in the order in which they run: those that need the same clusters side by side, and latencies after
 * throughput, when all servers have been at work for a while and their code is compiled.
 */
import { append } from './append.js'
import { archive } from './archive.js'
import { chain } from './chain.js'
import { cold } from './cold.js'
import { commands } from './commands.js'
import { compaction } from './compaction.js'
import { directory } from './directory.js'
import { endToEnd } from './end-to-end.js'
import { failover } from './failover.js'
import { followers } from './followers.js'
import { groups } from './groups.js'
import { http } from './http.js'
import { ids } from './ids.js'
import { signatures } from './signatures.js'
import { kafka } from './kafka.js'
import { latency } from './latency.js'
import { librdkafka } from './librdkafka.js'
import { many } from './many.js'
import { memory, memoryLarge } from './memory.js'
import { keys } from './keys.js'
import { selectors } from './selectors.js'
import { partitions } from './partitions.js'
import { pipelines } from './pipelines.js'
import { proofs } from './proofs.js'
import { read } from './read.js'
import { roll } from './roll.js'
import { share } from './share.js'
import { start } from './start.js'
import { staged, transactions } from './transactions.js'
import type { BenchCase } from '../harness/case.js'

export const CASES: readonly BenchCase[] = [
  chain,
  directory,
  append,
  latency,
  proofs,
  endToEnd,
  read,
  groups,
  pipelines,
  partitions,
  keys,
  selectors,
  commands,
  http,
  ids,
  signatures,
  compaction,
  transactions,
  staged,
  archive,
  librdkafka,
  kafka,
  share,
  roll,
  followers,
  many,
  memory,
  memoryLarge,
  start,
  cold,
  failover
]
