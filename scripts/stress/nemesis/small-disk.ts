import { cp, readFile, rename, rm, statfs } from 'node:fs/promises'
import { run } from './command.js'
import type { Victim } from './victims.js'

/** far more than a run writes: it is full only when it is made so */
const BYTES = 4 * 1024 ** 3
/** left when it is full, so that some writes go through before one doesn't */
const LEFT_BYTES = 64 * 1024
const TRIES_MAX = 20

/** One node's folder on a disk of its own, in memory, that can be made full and roomy again. */
export class SmallDisk {
  readonly victim: Victim

  constructor (victim: Victim) {
    this.victim = victim
  }

  /** Puts a node's folder on such a disk, before the node is started. */
  static async mount (folder: string): Promise<void> {
    const aside = `${folder}.before`
    await rename(folder, aside)
    await run('mkdir', [folder])
    await run('mount', ['-t', 'tmpfs', '-o', `size=${BYTES},mode=0700`, 'tmpfs', folder])
    await cp(aside, folder, { recursive: true, preserveTimestamps: true })
    await rm(aside, { recursive: true })
  }

  /** Idempotent. What was on it is gone. */
  static async unmount (folder: string): Promise<void> {
    if ((await readFile('/proc/mounts', 'utf8')).split('\n').some(line => line.split(' ')[1] === folder)) {
      await run('umount', ['--lazy', folder])
    }
  }

  async fill (): Promise<void> {
    for (let tries = 1;; tries++) {
      const { blocks, bfree, bsize } = await statfs(this.victim.data)
      try {
        await this.#resize((blocks - bfree) * bsize + LEFT_BYTES)
        return
      } catch (err) {
        // more than that was written in the meantime: it can't be smaller than what is on it
        if (tries === TRIES_MAX) {
          throw err
        }
      }
    }
  }

  async free (): Promise<void> {
    await this.#resize(BYTES)
  }

  async #resize (bytes: number): Promise<void> {
    await run('mount', ['-o', `remount,size=${bytes}`, this.victim.data])
  }
}
