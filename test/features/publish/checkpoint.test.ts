import { expect } from 'chai'
import { InvalidArgumentError, InvalidLogError } from '../../../src/base/errors.js'
import {
  checkpointBody,
  findSignature,
  formatCheckpoint,
  formatNoteKey,
  LOG_KEY,
  parseCheckpoint,
  parseNoteKey,
  WITNESS_KEY
} from '../../../src/features/publish/checkpoint.js'

/** Keys and signatures that Python's hashlib and OpenSSL computed. */
const LOG = 'example.com/orders+77ddd9d6+AZsfhHkc/HZjBFhU04netcqVRJ2HXydqg4QLBgqznPxx'
const WITNESS = 'witness.example/w1+b02bd321+BJsfhHkc/HZjBFhU04netcqVRJ2HXydqg4QLBgqznPxx'
const BY_LOG =
  '— example.com/orders d93Z1qgz8WxlfC+5P7nb2jWywPtvioWkVNW9QvDN8oT4qJulFFIh8BRLKTYSLQPlnFirGizkZQ1dYKwXbIpAvqpqCQQ=\n'
const BY_WITNESS =
  '— witness.example/w1 sCvTIQAAAABlU/EA+iGVeYj9FcLOYeDcBBSJt61PF9tdDXNNssS8JqPPOnLa5qofmD5y5E0NMdDFWYcyavZBHgM1Gy1nTcuNSTHxCA==\n'
const ROOT = Buffer.from('14d1fb3b16124718be1f903daf2e3edd5712d1cb6a1125827c5ad1f19e9eb74a', 'hex')

describe("a published log's checkpoint", () => {
  const body = checkpointBody('example.com/orders', 257, ROOT)
  const text = formatCheckpoint({ body, signatures: [BY_LOG, BY_WITNESS] })

  it('is read as it was written', () => {
    expect(text.split('\n').slice(0, 4)).to.deep.equal(['example.com/orders', '257', ROOT.toString('base64'), ''])
    expect(parseCheckpoint(Buffer.from(text))).to.deep.equal({
      origin: 'example.com/orders',
      size: 257,
      root: ROOT,
      body,
      signatures: [BY_LOG, BY_WITNESS]
    })
    for (const invalid of [
      '',
      text.replace('257', '0257'),
      text.replace('257', '-1'),
      text.replace('\n\n', '\n'),
      text.slice(0, -1),
      text.replace('— ', '- ')
    ]) {
      expect(() => parseCheckpoint(Buffer.from(invalid)), invalid).to.throw(InvalidLogError)
    }
  })

  it('is signed by the log, and by witnesses together with a time', () => {
    const [log, witness] = [parseNoteKey(LOG, LOG_KEY), parseNoteKey(WITNESS, WITNESS_KEY)]
    const signatures = [BY_WITNESS, BY_LOG]

    expect(findSignature(body, signatures, log)).to.equal(BY_LOG)
    expect(findSignature(body, signatures, witness)).to.equal(BY_WITNESS)
    expect(findSignature(body.replace('257', '258'), signatures, log)).to.equal(undefined)
    expect(findSignature(body.replace('257', '258'), signatures, witness)).to.equal(undefined)
    expect(findSignature(body, signatures, { ...log, name: 'example.com/other' })).to.equal(undefined)
  })

  it('has keys that are read as they are written, and rejected if anything is changed', () => {
    expect(formatNoteKey(parseNoteKey(LOG, LOG_KEY))).to.equal(LOG)
    expect(formatNoteKey(parseNoteKey(WITNESS, WITNESS_KEY))).to.equal(WITNESS)
    for (const invalid of ['', LOG.replace('orders', 'order'), LOG.replace('77', '78'), LOG.slice(0, -4), WITNESS]) {
      expect(() => parseNoteKey(invalid, LOG_KEY), invalid).to.throw(InvalidArgumentError)
    }
  })
})
