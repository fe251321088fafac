/** What is done to a cluster, and undone: each kind of fault once. */
import { setTimeout as delay } from 'node:timers/promises'
import { damageTail, flipBitsOfDatabase, flipBitsOfSegment, wipe } from './damage.js'
import { TOPICS } from './kafka-load.js'
import { SHAPES } from './shapes.js'
import type { Explanation } from './alarms.js'
import type { Clocks } from './clocks.js'
import type { Dice } from './dice.js'
import type { SmallDisk } from './small-disk.js'
import type { Trouble } from './network.js'
import type { Troubles } from './troubles.js'
import type { Victim } from './victims.js'

export interface Fault {
  readonly kind: string
  readonly detail: string
  /** nodes whose process or disk it touches: no other fault touches them at the same time */
  readonly victims: ReadonlySet<number>
  /** it is a fault of the network */
  readonly isNetwork: boolean
  /** data is gone: all must be whole before, and no other such fault may come until it is again */
  readonly isDestructive: boolean
  /** what nodes may report as errors or alerts; nothing for an ordinary event */
  readonly explains?: Explanation
  begin(): Promise<void>
  /** Undoes it. */
  end(): Promise<void>
}

/** The targets of faults. */
export interface Scene {
  readonly dice: Dice
  readonly victims: readonly Victim[]
  readonly clocks: Clocks
  /** Returns the nodes of a stream's open segment, the master first. */
  readonly nodesOf: (stream: string) => readonly Victim[]
  /** a stream of three copies whose segments last for minutes, so that a node that is away keeps its shard */
  readonly lasting: { readonly name: string, readonly id: string }
  /** Makes a node verify all its sealed segments. */
  readonly scrub: (victim: Victim) => Promise<void>
  /** Resolves with what isn't where it should be after a while, or undefined. */
  readonly untilWhole: () => Promise<string | undefined>
  /** undefined on loopback */
  readonly disk?: SmallDisk
  /** undefined on loopback */
  readonly network?: Troubles
}

const LOSS_PERCENT_MIN = 2
const LOSS_PERCENT_MAX = 30
const STEP_MINUTES = [2, 10, 90, 180, 600]
/** long enough for an election, and for some writes after it, in ms */
const ELECTION_MS = 4_000
/** long enough for nodes to complete the calls that they have received, in ms */
const CALL_MS = 1_500
/** long enough for clients to give up a call, and for nodes to agree on a new time and act on it, in ms */
const GIVE_UP_MS = 8_000

const DAMAGE = /damaged|quarantine|in doubt|invalid ?data/i
const FULL_DISK = /disk space|ENOSPC|No space left|data directory can not be written/i

/** Returns a fault, or undefined if it isn't possible now or on this machine. */
export type FaultMaker = (scene: Scene) => Fault | undefined

/** Faults that aim at a short window. They are more frequent than the others. */
const AIMED: readonly FaultMaker[] = [
  function stallMaster ({ dice, nodesOf }) {
    const topic = dice.pick(TOPICS)
    const [master] = nodesOf(topic)

    return master == null ? undefined : ofProcess('stall master', master, async victim => {
      await victim.stall()
      await delay(ELECTION_MS)
    }, async victim => {
      await victim.resume()
    })
  },
  function damageAcknowledged ({ dice, nodesOf, lasting }) {
    const [away, damaged, intact] = dice.shuffled(nodesOf(lasting.name))
    if (away == null || damaged == null || intact == null) {
      return undefined
    }

    return {
      ...ofProcesses('damaged tail', [away, damaged, intact]),
      detail: `${damaged.name}, while ${away.name} is behind and ${intact.name} returns last`,
      isDestructive: true,
      explains: { nodes: [damaged], pattern: DAMAGE },
      begin: async () => {
        await away.kill()
        await delay(ELECTION_MS)
        await Promise.all([damaged.kill(), intact.kill()])
        await damageTail(damaged.data, lasting.id, dice)
        await Promise.all([away.start(), damaged.start()])
        await delay(ELECTION_MS)
      }
    }
  },
  function stepWhileAnswersAreLost (scene) {
    const { dice, victims, network } = scene
    const cut = new Set(victims.map(({ index }) => `${index} ${victims.length}`))
    const losing = ofNetwork('clock, answers lost', '', { cut, lossPercent: 0 }, network)
    const stepping = ofClocks(scene, victims, dice.pick(STEP_MINUTES.filter(minutes => minutes > 60)))

    return losing == null ? undefined : {
      ...stepping,
      kind: losing.kind,
      isNetwork: true,
      begin: async () => {
        await losing.begin()
        await delay(CALL_MS)
        await stepping.begin()
        await delay(GIVE_UP_MS)
      },
      end: async () => {
        await losing.end()
        await stepping.end()
      }
    }
  }
]

export const FAULTS: readonly FaultMaker[] = [
  ...AIMED,
  ...AIMED,
  function stepOneClock (scene) {
    return ofClocks(scene, [scene.dice.pick(scene.victims)])
  },
  function stepAllClocks (scene) {
    return ofClocks(scene, scene.victims)
  },
  function kill ({ dice, victims }) {
    return ofProcess('kill', dice.pick(victims), async victim => {
      await victim.kill()
    }, async victim => {
      await victim.start()
    })
  },
  function stall ({ dice, victims }) {
    return ofProcess('stall', dice.pick(victims), async victim => {
      await victim.stall()
    }, async victim => {
      await victim.resume()
    })
  },
  function killTwo ({ dice, victims }) {
    return ofProcesses('kill two', dice.shuffled(victims).slice(0, 2))
  },
  function killAll ({ victims }) {
    return ofProcesses('kill all', victims)
  },
  function shutDown ({ dice, victims }) {
    return dice.next() < 0.5
      ? ofProcesses('shut down', [dice.pick(victims)], 'SIGTERM')
      : ofProcesses('shut down all', victims, 'SIGTERM')
  },
  function wipeFolder ({ dice, victims }) {
    const fault = ofProcess('wipe', dice.pick(victims), async victim => {
      await victim.kill()
      await wipe(victim.data)
    }, async victim => {
      await victim.start()
    })

    return { ...fault, isDestructive: true }
  },
  function corrupt ({ dice, victims, scrub }) {
    const isRunning = dice.next() < 0.5
    const damaged = dice.pick(victims)
    const fault = ofProcess(isRunning ? 'flip bits' : 'flip bits, down', damaged, async victim => {
      if (!isRunning) {
        await victim.kill()
      }
      await flipBitsOfSegment(victim.data, dice)
    }, async victim => {
      await victim.start()
      await scrub(victim)
    })

    return { ...fault, isDestructive: true, explains: { nodes: [damaged], pattern: DAMAGE } }
  },
  function corruptDatabase ({ dice, victims }) {
    const damaged = dice.pick(victims)
    const fault = ofProcess('flip bits, database', damaged, async victim => {
      await victim.kill()
      await flipBitsOfDatabase(victim.data, dice)
    }, async victim => {
      await victim.start().catch(async (err: Error) => {
        if (!err.message.includes('damaged')) {
          throw err
        }
        await wipe(victim.data)
        await victim.start()
      })
    })

    return { ...fault, isDestructive: true, explains: { nodes: [damaged], pattern: DAMAGE } }
  },
  function partition ({ dice, victims, network }) {
    const { kind, detail, cut } = dice.pick(SHAPES)(dice, victims.length)

    return ofNetwork(`partition ${kind}`, detail, { cut, lossPercent: 0 }, network)
  },
  function loss ({ dice, network }) {
    const lossPercent = Math.round(dice.between(LOSS_PERCENT_MIN, LOSS_PERCENT_MAX))

    return ofNetwork('loss', `${lossPercent} %`, { cut: new Set(), lossPercent }, network)
  },
  function fullDisk ({ disk, victims }) {
    return disk == null
      ? undefined
      : {
        kind: 'full disk',
        detail: disk.victim.name,
        victims: new Set([disk.victim.index]),
        isNetwork: false,
        isDestructive: false,
        // a master reports that it can't reserve space on another node
        explains: { nodes: victims, pattern: FULL_DISK },
        begin: async () => {
          await disk.fill()
        },
        end: async () => {
          await disk.free()
        }
      }
  }
]

function ofProcess (
  kind: string,
  victim: Victim,
  begin: (victim: Victim) => Promise<void>,
  end: (victim: Victim) => Promise<void>
): Fault {
  return {
    kind,
    detail: victim.name,
    victims: new Set([victim.index]),
    isNetwork: false,
    isDestructive: false,
    begin: async () => {
      await begin(victim)
    },
    end: async () => {
      await end(victim)
    }
  }
}

function ofProcesses (kind: string, victims: readonly Victim[], signal?: 'SIGTERM'): Fault {
  return {
    kind,
    detail: victims.map(({ name }) => name).join(', '),
    victims: new Set(victims.map(({ index }) => index)),
    isNetwork: false,
    isDestructive: false,
    begin: async () => {
      await Promise.all(victims.map(async victim => {
        await victim.kill(signal)
      }))
    },
    end: async () => {
      await Promise.all(victims.map(async victim => {
        await victim.start()
      }))
    }
  }
}

/** Steps clocks, by default in either direction. Their correction at the end is a step in the other one. */
function ofClocks (
  { clocks, dice }: Scene,
  nodes: readonly Victim[],
  minutes = dice.pick(STEP_MINUTES) * dice.pick([-1, 1])
): Fault {
  const indexes = nodes.map(({ index }) => index)

  return {
    kind: nodes.length === 1 ? 'clock' : 'clock of all',
    detail: `${nodes.length === 1 ? nodes[0]!.name : 'all nodes'} by ${minutes} minutes`,
    victims: new Set(),
    isNetwork: false,
    isDestructive: false,
    explains: { nodes, pattern: /clock/ },
    begin: async () => {
      await clocks.set(indexes, minutes * 60_000)
    },
    end: async () => {
      await clocks.set(indexes, 0)
    }
  }
}

function ofNetwork (kind: string, detail: string, trouble: Trouble, network: Scene['network']): Fault | undefined {
  return network == null
    ? undefined
    : {
      kind,
      detail,
      victims: new Set(),
      isNetwork: true,
      isDestructive: false,
      begin: async () => {
        await network.add(trouble)
      },
      end: async () => {
        await network.remove(trouble)
      }
    }
}
