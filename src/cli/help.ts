/** The output of `catenary --help`. A test compares it with the parser; `REWRITE=1` updates it. */
export const HELP = `catenary <command>

A distributed, append-only, hash-chained log.

Commands:
  catenary testnet                             run a cluster on this machine until Ctrl-C
  catenary cluster                             create a cluster, and admit nodes to it
  catenary node                                run a node until Ctrl-C, or manage nodes
  catenary status                              show the state of nodes and shards
  catenary top                                 show the busiest streams until Ctrl-C
  catenary console                             serve a web page that shows the cluster
  catenary bench                               measure throughput and latency with a new stream,
                                               which is locked afterwards
  catenary completion <shell>                  print a completion script for a shell: source
                                               <(catenary completion bash)
  catenary scrub                               verify all sealed segments on disk now
  catenary backup <directory>                  back up all streams, groups and permissions of a
                                               running cluster: what changed since the last backup
                                               there
  catenary restore <directory>                 restore a backup into this cluster, which may be
                                               another one
  catenary stream                              create, list, change, trim, lock, remove and verify
                                               streams
  catenary append <name> [files..]             append lines from files or standard input
  catenary read <name>                         print blocks up to the current end
  catenary follow <name>                       print new blocks until Ctrl-C
  catenary fetch <token>                       print one block
  catenary prove <stream> <block>              print a proof of one block, which can be verified
                                               without a cluster
  catenary verify-proof <file>                 verify a proof of prove or append --proof, without a
                                               cluster
  catenary publish <stream> <directory>        publish a stream as a transparency log, which others
                                               can verify with their own tools, until Ctrl-C
  catenary group                               create, show and manage consumer groups
  catenary consume <stream>                    process blocks as a member of a group, until Ctrl-C
  catenary pipe <source> <target>              transform a stream into another, exactly once, until
                                               Ctrl-C
  catenary pipeline                            list, verify and delete pipelines
  catenary key                                 create keys and key groups
  catenary context                             save the addresses and keys of clusters under names
  catenary grant <subject> <rights> <streams>  grant permissions
  catenary revoke <subject> <streams>          revoke permissions
  catenary credential                          issue temporary credentials with your own permissions
  catenary access [about]                      show effective permissions and their source
  catenary kafka                               log Kafka clients in

Options:
      --json     print each result as a line of JSON                      [boolean] [default: false]
      --peer     HOST:PORT of a node, a multiaddr, or a cluster.json file; can be repeated   [array]
      --testnet  directory of a testnet to connect to [default: CATENARY_PEERS, else the current
                 context, else ./testnet]                                                   [string]
      --key      file of your private key [default: CATENARY_KEY, else the key of the context, of
                 ./testnet, or of key new, else a temporary one]                            [string]
      --context  context to use, as saved by context add [default: CATENARY_CONTEXT, else the
                 current one]                                                               [string]
      --timeout  seconds to keep trying while the cluster is unavailable or starting [default: 30,
                 and 60 for appends]
      --trust    node: accept one node's word for blocks and names, if too few others are left
                 [default: majority]                                   [choices: "majority", "node"]
  -v, --version  show the versions of Catenary, Node.js and the protocols                  [boolean]
  -h, --help     show help                                                                 [boolean]

Exit codes: 0 success, 1 failure, 2 invalid usage.`
