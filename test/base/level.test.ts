import { expect } from 'chai'
import { UpgradeNeededError } from '../../src/base/errors.js'
import { demandLevel, LEVEL_MAX, needsLevel, withNeed } from '../../src/base/level.js'

describe('the need for a level', () => {
  it('is the highest of a message and of the messages inside it, which each report only their own', () => {
    const [inner, outer] = withNeed(() => {
      needsLevel('outer', 3)
      return withNeed(() => needsLevel('inner', 2))[1]
    })

    expect([inner, outer]).to.deep.equal([{ name: 'inner', level: 2 }, { name: 'outer', level: 3 }])
  })

  it("makes a node read the catalog only if the need is above the node's level, and known to its build", async () => {
    const outcomeOf = async (level: number): Promise<unknown> => {
      const catalog = { level: LEVEL_MAX - 1 }
      const recheck = async (): Promise<void> => {
        catalog.level = LEVEL_MAX
      }
      const isRefused = await demandLevel({ name: 'field', level }, { catalog, recheck })
        .then(() => false, (err: unknown) => err instanceof UpgradeNeededError)

      return { isRefused, level: catalog.level }
    }

    expect(await outcomeOf(LEVEL_MAX - 1)).to.deep.equal({ isRefused: false, level: LEVEL_MAX - 1 })
    expect(await outcomeOf(LEVEL_MAX)).to.deep.equal({ isRefused: false, level: LEVEL_MAX })
    expect(await outcomeOf(LEVEL_MAX + 1)).to.deep.equal({ isRefused: true, level: LEVEL_MAX - 1 })
  })
})
