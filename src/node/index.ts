/** Runs nodes inside your own program, as `catenary cluster init` and `catenary node` do. */
import '../base/polyfill.js'

export { CLUSTER_FILE, initCluster, nodeFolder, readClusterFile } from './cluster-file.js'
export { nativeParts } from './native-parts.js'
export { createNode } from './node.js'
export { startTestCluster } from './test-cluster.js'
export type { ClusterFile, ClusterNode, InitOptions } from './cluster-file.js'
export type { NativeParts } from './native-parts.js'
export type { Node } from './node.js'
export type { NodeOptions } from './options.js'
export type { TestCluster, TestClusterOptions } from './test-cluster.js'
