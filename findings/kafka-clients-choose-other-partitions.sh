#!/usr/bin/env bash
# Expected: messages with the same key go to the same partition with every client. kafkajs chooses it as the Java client
#   does.
# Actual: @platformatic/kafka uses the same hash, but keeps a bit that the others clear. So it chooses another partition
#   for half of all keys, unless the count is a power of two. After a switch to this client, such keys are in two
#   partitions.
# Versions: @platformatic/kafka 2.15.0, kafkajs 2.2.4
# Workaround: use new Producer({ partitioner: compatibilityPartitioner }). It is exported, but the producer's
#   documentation omits it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @platformatic/kafka@2.15.0 kafkajs@2.2.4 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { compatibilityPartitioner, defaultPartitioner } from '@platformatic/kafka'
import kafkajs from 'kafkajs'

const KEYS = 1000
const partitionOfKafkajs = kafkajs.Partitioners.DefaultPartitioner()
const others = (partitioner, partitions) => {
  const partitionMetadata = Array.from({ length: partitions }, (_, partitionId) => ({ partitionId, leader: 1 }))
  let others = 0
  for (let order = 0; order < KEYS; order++) {
    const message = { key: Buffer.from(`order-${order}`), value: 'paid' }
    // the producer takes the remainder of what its partitioner returns
    const partition = partitioner(message, message.key) % partitions
    others += partition === partitionOfKafkajs({ topic: 'orders', partitionMetadata, message }) ? 0 : 1
  }
  return others
}
const [ofSix, ofEight] = [others(defaultPartitioner, 6), others(defaultPartitioner, 8)]
const compatible = others(compatibilityPartitioner, 6)
console.log(`of ${KEYS} keys ${ofSix} are in another partition of 6, ${ofEight} in another one of 8;`,
  `with compatibilityPartitioner: ${compatible} of 6`)

process.exitCode = ofSix > KEYS / 3 && ofEight === 0 && compatible === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
