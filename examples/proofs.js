// Writes a file that proves that a record is in a stream and was stored by a majority. The recipient can verify it with
// the stream's id, without access to the cluster and without trusting it.
import { connect, encodeProof, verifyProofFile, verifySignature } from 'catenary'

const log = await connect()
let stream
let file
try {
  const deeds = await log.createStream(`deeds-${Date.now()}`)
  stream = deeds.id
  const { token } = await deeds.append('the house belongs to Ada')
  file = encodeProof(await deeds.prove(token))
} finally {
  await log.close()
}

// the code below works without the cluster
const proven = await verifyProofFile(file, verifySignature, { stream })
const [record] = proven.records
console.log(
  `proven: "${record.text()}" at height ${record.height}, signed by ${proven.signers.length} of ${proven.copies}`
)

// changing a single byte makes the proof invalid
file[file.length >> 1] ^= 1
await verifyProofFile(file, verifySignature).then(
  () => {
    console.log('this is never printed')
  },
  // the error names what is invalid, such as a signature
  () => {
    console.log('changed: rejected')
  }
)
