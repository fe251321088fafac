import { testScripts } from '../../play-scripts.js'
import { GroupScript } from './group-script.js'

describe('scripts of a group', () => {
  testScripts('features/groups', () => new GroupScript())
})
