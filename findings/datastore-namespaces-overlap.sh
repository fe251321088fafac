#!/usr/bin/env bash
# Expected: /job and /jobs are unrelated namespaces.
# Actual: Key.isAncestorOf() compares text, so /job is an ancestor of /jobs/1. The MountDatastore stores this key in the
#   datastore that is mounted at /job, and if that one is in memory, a restart loses it. All queries of a
#   NamespaceDatastore for /job fail once /jobs has a key.
# Versions: datastore-core 12.0.1, interface-datastore 10.0.1
# Workaround: don't let the name of one namespace be a prefix of another. In a MountDatastore, you can list the longer
#   one first.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error datastore-core@12.0.1 interface-datastore@10.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { MemoryDatastore, MountDatastore, NamespaceDatastore } from 'datastore-core'
import { Key } from 'interface-datastore'

const [job, jobs] = [new Key('/job'), new Key('/jobs')]
const keys = async datastore => {
  const keys = []
  for await (const key of datastore.queryKeys({})) {
    keys.push(`${key}`)
  }
  return keys
}
const [atJob, atJobs] = [new MemoryDatastore(), new MemoryDatastore()]
const mounted = new MountDatastore([{ prefix: job, datastore: atJob }, { prefix: jobs, datastore: atJobs }])
await mounted.put(new Key('/jobs/1'), Buffer.from('a value'))
const kept = { atJob: await keys(atJob), atJobs: await keys(atJobs) }
console.log('kept in the datastore', kept)

const both = new MemoryDatastore()
const ofJob = new NamespaceDatastore(both, job)
await ofJob.put(new Key('/a'), Buffer.from('a value'))
const alone = await keys(ofJob)
await new NamespaceDatastore(both, jobs).put(new Key('/b'), Buffer.from('a value'))
const together = await keys(ofJob).catch(err => err.message)
console.log(`keys of /job: ${alone}, with another in /jobs: ${together}`)

process.exitCode = kept.atJob.length === 1 && kept.atJobs.length === 0 && together === 'Invalid key' ? 0 : 1
EOF
timeout 50 node finding.mjs
