/** Takes the figures of a process and of a folder. Linux only. */
import { lstat, readdir, readFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { memoryOf } from '../../bench/harness/processes.js'
import type { ProbeAnswer, ProbeRequest } from './probe.js'
import type { Figures } from './verdict.js'

/** the unit of `Stats.blocks` */
const BLOCK_BYTES = 512

/** @param probes - the folder with the probes' sockets */
export async function measureProcess (probes: string, pid: number, request: ProbeRequest): Promise<Figures> {
  const socket = connect(join(probes, `${pid}.socket`))
  socket.write(JSON.stringify(request))

  return {
    ...await json(socket) as ProbeAnswer,
    resident: (await memoryOf(pid)).residentBytes,
    descriptors: (await readdir(`/proc/${pid}/fd`)).length,
    // the others are mostly the pages of V8's heap, which the resident memory includes
    maps: (await readFile(`/proc/${pid}/maps`, 'utf8')).split('\n').filter(line => line.includes(' /')).length
  }
}

/** Counts folders as files, and leaves out what is deleted meanwhile. */
export async function measureFolder (path: string): Promise<{ files: number, disk: number }> {
  const stats = await lstat(path).catch(() => undefined)
  const total = { files: stats == null ? 0 : 1, disk: (stats?.blocks ?? 0) * BLOCK_BYTES }
  for (const name of stats?.isDirectory() === true ? await readdir(path).catch(() => []) : []) {
    const { files, disk } = await measureFolder(join(path, name))
    total.files += files
    total.disk += disk
  }

  return total
}
