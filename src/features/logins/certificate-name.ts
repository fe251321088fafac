/**
 * Derives a Kafka user's name from a client's certificate. By default, the name is the certificate's subject, such as
 * `CN=billing,O=Acme`. ACLs that were written for Kafka spell the subject as Java prints it. Node.js prints subjects
 * differently, so its text wouldn't match these ACLs. This module therefore formats the subject itself, as Java does.
 */
// These two must have the major version that `@libp2p/tls` uses (findings/libp2p-tls-needs-one-asn1-schema.sh).
import { AsnConvert } from '@peculiar/asn1-schema'
import { Certificate } from '@peculiar/asn1-x509'
import type { AttributeTypeAndValue } from '@peculiar/asn1-x509'

/** the short names that RFC 2253 defines for the attributes of a subject, by OID */
const KEYWORDS: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC'
}

/**
 * Returns a certificate's subject in the form of RFC 2253, or its common name. The common name is empty if the subject
 * has none or several.
 */
export function certificateName (der: Uint8Array, part: 'subject' | 'cn'): string {
  const subject = Array.from(AsnConvert.parse(der, Certificate).tbsCertificate.subject, names => Array.from(names))
  if (part === 'subject') {
    return subject.reverse().map(attributes => attributes.map(printed).join('+')).join(',')
  }
  const [name, ...others] = subject.flat().filter(({ type }) => KEYWORDS[type] === 'CN')

  return name != null && others.length === 0 && name.value.anyValue == null ? name.value.toString() : ''
}

function printed ({ type, value }: AttributeTypeAndValue): string {
  const keyword = KEYWORDS[type]
  if (keyword == null || value.anyValue != null || value.universalString != null) {
    return `${keyword ?? type}=#${Buffer.from(value.anyValue ?? AsnConvert.serialize(value)).toString('hex')}`
  }
  const escaped = value.toString().replaceAll(/[,=+<>#;"\\]/g, String.raw`\$&`).replaceAll('\0', String.raw`\00`)

  return `${keyword}=${escaped.replaceAll(/^[ \r]+|[ \r]+$/g, spaces => spaces.replaceAll(/[ \r]/g, String.raw`\$&`))}`
}
