/** Loaded by mocha before all tests. Records which buffers are maps of files, which JavaScript can't tell otherwise. */
import { LiveMaps } from '../src/storage/disk/live-maps.js'

export const fileMaps = new WeakSet<object>()

const add: LiveMaps['add'] = Reflect.get(LiveMaps.prototype, 'add')
LiveMaps.prototype.add = function (path, map) {
  fileMaps.add(map)
  add.call(this, path, map)
}
