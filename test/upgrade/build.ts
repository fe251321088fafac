/** What the tests of upgrades use of each build. Later releases import this module from this one: only add to it. */

export { connect } from '../../src/api/connect.js'
export { createNode } from '../../src/api/node/create-node.js'
export { BUILD } from '../../src/base/level.js'
export { encodeGenesis, signCommand } from '../../src/chain/index.js'
export { NodeProcess } from '../../src/cli/testnet/node-process.js'
export { backup, restore } from '../../src/features/backup/index.js'
export { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
export { initCluster, readClusterFile } from '../../src/node/start/cluster-file.js'
export { startTogether } from '../../src/node/start/first-start.js'
export { joinCluster } from '../../src/node/start/join.js'
