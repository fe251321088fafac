/**
 * The Kafka requests that the gateway serves, with their fields. Each API starts with `KEY NAME MIN-MAX FLEXIBLE`,
 * where `FLEXIBLE` is the first flexible version, or `-` if there is none. The request follows after `>` and the
 * response after `<`; a line that begins with two spaces continues the line before it. A field is
 * `name:type=default@versions`:
 *
 * - Types: `b` bool, `i8` to `i64`, `s` string, `B` bytes, `R` records, `u` uuid, `[list]`, `{structure}`.
 * - `?`: the field may be null; `?7`: it may be null starting with version 7, and is empty before that.
 * - No versions: the field exists in every version of the structure around it.
 * - `_`: the gateway ignores the field in requests, and sends its default in responses.
 */
export const MESSAGE_TABLE = `
0 Produce 0-11 9
> transaction:s?@3+ acks:i16 timeoutMs:i32 topics:[{name:s partitions:[{partition:i32 records:R?}]}]
< topics:[{name:s partitions:[{partition:i32 error:i16 offset:i64 appendTime:i64=-1@2+ start:i64=-1@5+
  _:[{batchIndex:i32 batchIndexErrorMessage:s?}]@8+ message:s?@8+}]}] throttleMs:i32@1+
1 Fetch 4-12 12
> _:i32=-1 maxWaitMs:i32 minBytes:i32 maxBytes:i32=0x7fffffff _:i8 _:i32@7+ _:i32=-1@7+ topics:[{name:s
  partitions:[{partition:i32 _:i32=-1@9+ offset:i64 _:i32=-1@12+ _:i64=-1@5+ maxBytes:i32}]}] _:[{name:s
  partitions:[i32]}]@7+ _:s@11+
< throttleMs:i32 error:i16@7+ _:i32@7+ topics:[{name:s partitions:[{partition:i32 error:i16 end:i64 stableEnd:i64=-1
  start:i64=-1@5+ _:[{producer:i64 firstOffset:i64}]? _:i32=-1@11+ records:R?}]}]
2 ListOffsets 1-8 6
> _:i32 _:i8@2+ topics:[{name:s partitions:[{partition:i32 _:i32=-1@4+ timestamp:i64}]}]
< throttleMs:i32@2+ topics:[{name:s partitions:[{partition:i32 error:i16 timestamp:i64=-1 offset:i64=-1 _:i32=-1@4+}]}]
3 Metadata 0-12 9
> topics:[{id:u@10+ name:s?10}]?1 mayCreate:b=true@4+ _:b@8-10 _:b@8+
< throttleMs:i32@3+ nodes:[{node:i32 host:s port:i32 rack:s?@1+}] cluster:s?@2+ controller:i32=-1@1+ topics:[{error:i16
  name:s?12 id:u@10+ _:b@1+ partitions:[{error:i16 partition:i32 leader:i32 _:i32=-1@7+ replicas:[i32] inSync:[i32]
  _:[i32]@5+}] _:i32=-2147483648@8+}] _:i32=-2147483648@8-10
8 OffsetCommit 1-9 8
> group:s generation:i32=-1 member:s instance:s?@7+ _:i64=-1@2-4 topics:[{name:s partitions:[{partition:i32 offset:i64
  _:i32=-1@6+ _:i64=-1@1 metadata:s?}]}]
< throttleMs:i32@3+ topics:[{name:s partitions:[{partition:i32 error:i16}]}]
9 OffsetFetch 1-9 6
> group:s@1-7 topics:[{name:s partitions:[i32]}]?2@1-7 groups:[{group:s _:s?@9+ _:i32=-1@9+ topics:[{name:s
  partitions:[i32]}]?}]@8+ _:b@7+
< throttleMs:i32@3+ topics:[{name:s partitions:[{partition:i32 offset:i64 _:i32=-1@5+ metadata:s? error:i16}]}]@1-7
  error:i16@2-7 groups:[{group:s topics:[{name:s partitions:[{partition:i32 offset:i64 _:i32=-1 metadata:s?
  error:i16}]}] error:i16}]@8+
10 FindCoordinator 0-6 3
> key:s@0-3 keyType:i8@1+ keys:[s]@4+
< throttleMs:i32@1+ error:i16@0-3 message:s?@1-3 node:i32@0-3 host:s@0-3 port:i32@0-3 coordinators:[{key:s node:i32
  host:s port:i32 error:i16 message:s?}]@4+
11 JoinGroup 0-9 6
> group:s sessionMs:i32 rebalanceMs:i32=-1@1+ member:s instance:s?@5+ type:s protocols:[{name:s metadata:B}] _:s?@8+
< throttleMs:i32@2+ error:i16 generation:i32=-1 type:s?@7+ protocol:s?7 leader:s skipAssignment:b@9+ member:s
  members:[{member:s instance:s?@5+ metadata:B}]
12 Heartbeat 0-4 4
> group:s generation:i32 member:s instance:s?@3+
< throttleMs:i32@1+ error:i16
13 LeaveGroup 0-5 4
> group:s member:s@0-2 members:[{member:s instance:s? _:s?@5+}]@3+
< throttleMs:i32@1+ error:i16 members:[{member:s instance:s? error:i16}]@3+
14 SyncGroup 0-5 4
> group:s generation:i32 member:s instance:s?@3+ _:s?@5+ _:s?@5+ assignments:[{member:s assignment:B}]
< throttleMs:i32@1+ error:i16 type:s?@5+ protocol:s?@5+ assignment:B
15 DescribeGroups 0-5 5
> groups:[s] _:b@3+
< throttleMs:i32@1+ groups:[{error:i16 group:s state:s type:s protocol:s members:[{member:s instance:s?@4+ client:s
  host:s metadata:B assignment:B}] _:i32=-2147483648@3+}]
16 ListGroups 0-5 3
> states:[s]@4+ types:[s]@5+
< throttleMs:i32@1+ error:i16 groups:[{group:s type:s state:s@4+ kind:s@5+}]
17 SaslHandshake 0-1 -
> mechanism:s
< error:i16 mechanisms:[s]
18 ApiVersions 0-4 3
> software:s@3+ softwareVersion:s@3+
< error:i16 apis:[{key:i16 min:i16 max:i16}] throttleMs:i32@1+
19 CreateTopics 0-7 5
> topics:[{name:s partitions:i32 replication:i16 assignments:[{partition:i32 brokerIds:[i32]}] configs:[{name:s
  value:s?}]}] _:i32=60000 isTrial:b@1+
< throttleMs:i32@2+ topics:[{name:s id:u@7+ error:i16 message:s?@1+ partitions:i32=-1@5+ replication:i16=-1@5+
  configs:[{name:s value:s? isFixed:b source:i8=-1 _:b}]?@5+}]
20 DeleteTopics 0-6 4
> topics:[{name:s? id:u}]@6+ names:[s]@0-5 _:i32
< throttleMs:i32@1+ topics:[{name:s?6 id:u@6+ error:i16 message:s?@5+}]
22 InitProducerId 0-5 2
> transaction:s? _:i32 producer:i64=-1@3+ epoch:i16=-1@3+
< throttleMs:i32 error:i16 producer:i64=-1 epoch:i16
32 DescribeConfigs 0-4 4
> resources:[{type:i8 name:s keys:[s]?}] _:b@1+ _:b@3+
< throttleMs:i32 results:[{error:i16 message:s? type:i8 name:s configs:[{name:s value:s? isFixed:b isDefault:b@0
  source:i8=-1@1+ _:b _:[{name:s value:s? source:i8}]@1+ valueType:i8@3+ _:s?@3+}]}]
36 SaslAuthenticate 0-2 2
> authBytes:B
< error:i16 message:s? authBytes:B lifetimeMs:i64@1+
42 DeleteGroups 0-2 2
> groups:[s]
< throttleMs:i32 results:[{group:s error:i16}]
`
