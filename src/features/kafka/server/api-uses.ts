/**
 * The right that each API needs, and the limit that its requests count against; see `Use`. The handlers check the right
 * for each topic or group.
 */
import type { Use } from '../../../access/rights.js'
import type { ApiName } from '../wire/apis.js'

const reports = (right: Use['right']): Use => ({ right, does: 'report', charge: 'budget' })
const changes = (right: Use['right'], charge: Use['charge']): Use => ({ right, does: 'change', charge })
const stores = (right: Use['right'], charge: Use['charge']): Use => ({ right, does: 'store', charge })

export const API_USES: Readonly<Record<ApiName, Use>> = {
  Produce: stores('append', 'records'),
  Fetch: { right: 'read', does: 'read', charge: 'rate' },
  ListOffsets: reports('find'),
  DescribeProducers: reports('read'),
  // For Metadata, the right `find` is enough, unless the request creates a topic.
  Metadata: stores('create', 'room'),
  CreateTopics: stores('create', 'room'),
  CreatePartitions: stores('manage', 'room'),
  AlterConfigs: changes('manage', 'changes'),
  IncrementalAlterConfigs: changes('manage', 'changes'),
  AlterPartitionReassignments: changes('manage', 'changes'),
  DeleteRecords: changes('manage', 'budget'),
  DeleteTopics: changes('manage', 'budget'),
  // For a transactional id, FindCoordinator needs `transact`. A client that has only `monitor` on a group gets an
  // answer too, but its request creates no stream for the coordinator.
  FindCoordinator: changes('join', 'budget'),
  JoinGroup: stores('join', 'share'),
  SyncGroup: stores('join', 'share'),
  ConsumerGroupHeartbeat: stores('join', 'share'),
  OffsetCommit: stores('join', 'share'),
  TxnOffsetCommit: stores('join', 'share'),
  Heartbeat: changes('join', 'budget'),
  LeaveGroup: changes('join', 'budget'),
  OffsetDelete: changes('join', 'budget'),
  DeleteGroups: changes('join', 'budget'),
  OffsetFetch: reports('monitor'),
  DescribeGroups: reports('monitor'),
  ConsumerGroupDescribe: reports('monitor'),
  InitProducerId: stores('transact', 'share'),
  AddPartitionsToTxn: stores('transact', 'share'),
  AddOffsetsToTxn: stores('transact', 'share'),
  EndTxn: changes('transact', 'budget'),
  DescribeTransactions: changes('transact', 'budget'),
  DescribeConfigs: reports('find'),
  DescribeLogDirs: reports('find'),
  DescribeTopicPartitions: reports('find'),
  ElectLeaders: reports('find'),
  DescribeCluster: reports('describe'),
  ListConfigResources: reports('describe'),
  ListGroups: reports('describe'),
  ListPartitionReassignments: reports('describe'),
  ListTransactions: reports('describe'),
  // Both observers and admins may send the next three requests.
  DescribeAcls: reports('observe'),
  DescribeClientQuotas: reports('observe'),
  DescribeUserScramCredentials: reports('observe'),
  // The next four requests need a grant of `admin` to the client itself. A grant to everyone isn't enough.
  CreateAcls: stores('trim', 'changes'),
  DeleteAcls: changes('trim', 'changes'),
  AlterClientQuotas: stores('trim', 'changes'),
  AlterUserScramCredentials: stores('trim', 'changes'),
  // The last three requests need no permission.
  ApiVersions: reports('command'),
  SaslHandshake: reports('command'),
  SaslAuthenticate: reports('command')
}
