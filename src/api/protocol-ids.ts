/**
 * Lists all protocols of a node with their versions, at the end of their ids. They repeat those in each protocol's
 * code, so that listing them doesn't load it.
 */
export const PROTOCOLS: readonly string[] = [
  '/catenary/admin/1',
  '/catenary/append/1',
  '/catenary/archive/1',
  '/catenary/subscribe/1',
  '/catenary/bootstrap/1',
  '/catenary/compaction/1',
  '/catenary/copies/1',
  '/catenary/copy/1',
  '/catenary/directory/1',
  '/catenary/find/1',
  '/catenary/group/1',
  '/catenary/ids/1',
  '/catenary/observe/1',
  '/catenary/open/1',
  '/catenary/producers/1',
  '/catenary/read/1',
  '/catenary/recover/1',
  '/catenary/redundancy/1',
  '/catenary/replicate/1',
  '/catenary/reserve/1',
  '/catenary/transaction/1'
]
