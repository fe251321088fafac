/** Runs a node without any feature until its parent process ends: `core-node.js CLUSTER_DIRECTORY INDEX`. */
import { join } from 'node:path'
import { CoreClient } from '../../src/client/core-client.js'
import { CLUSTER_FILE, nodeFolder, readClusterFile } from '../../src/node/start/cluster-file.js'
import { checkNodeOptions, startNode } from '../../src/node/node.js'

const [dir, index] = process.argv.slice(2) as [string, string]
const cluster = await readClusterFile(join(dir, CLUSTER_FILE))

process.on('disconnect', () => process.exit())
await startNode(checkNodeOptions({ cluster, data: nodeFolder(dir, Number(index)) }), CoreClient, async () => [])
process.send!('started')
