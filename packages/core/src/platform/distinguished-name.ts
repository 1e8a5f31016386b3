/** One element of DER (X.690): a tag, a length and the content. */
interface Element {
  readonly tag: number
  /** The whole element. */
  readonly bytes: Buffer
  readonly content: Buffer
}

const VERSION_TAG = 0xa0

/** The attribute types that RFC 2253 names, by their object identifiers. All others stay numbers. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
])

/** UTF8String, PrintableString, T61String, IA5String, GeneralString, UniversalString and BMPString. */
const STRING_TAGS: ReadonlySet<number> = new Set([0x0c, 0x13, 0x14, 0x16, 0x1b, 0x1c, 0x1e])

/**
 * The subject of a certificate in DER, as RFC 2253 writes it. Apache ZooKeeper compares the text of Java's
 * `X500Principal.getName()`, so this is the same text. Throws `RangeError` for bytes that are not a certificate.
 */
export function subjectOf(certificate: Buffer): string {
  const [whole] = readElements(certificate)
  const fields = childrenOf(childrenOf(whole)[0])
  // The version is optional. Serial number, algorithm, issuer and validity precede the subject.
  const subject = fields[fields[0]?.tag === VERSION_TAG ? 5 : 4]
  // The most specific part comes first in the text, and last in the certificate.
  return childrenOf(subject)
    .reverse()
    .map(part => childrenOf(part).map(attributeText).join('+'))
    .join(',')
}

function attributeText(attribute: Element): string {
  const [type, value] = childrenOf(attribute)
  if (type === undefined || value === undefined) throw new RangeError('an attribute without a value')
  const identifier = objectIdentifier(type.content)
  const keyword = KEYWORDS.get(identifier)
  const text = value.content.toString('utf8')
  // Two values that are not UTF-8 could look alike as text, but not as hexadecimal digits.
  const isText = STRING_TAGS.has(value.tag) && Buffer.from(text).equals(value.content)
  return keyword !== undefined && isText
    ? `${keyword}=${escapeText(text)}`
    : `${keyword ?? identifier}=#${value.bytes.toString('hex')}`
}

function escapeText(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replace(/\0/g, '\\00')
    .replace(/^[ \r]+|[ \r]+$/g, spaces => spaces.replace(/./gs, '\\$&'))
}

/** Base 128 with the high bit for "more follows". The first number encodes the first two components. */
function objectIdentifier(content: Buffer): string {
  const numbers: bigint[] = []
  let number = 0n
  for (const byte of content) {
    number = (number << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0n
  }
  const [first = 0n, ...rest] = numbers
  const root = first < 80n ? first / 40n : 2n
  return [root, first - root * 40n, ...rest].join('.')
}

function childrenOf(element: Element | undefined): Element[] {
  if (element === undefined) throw new RangeError('an element is missing')
  return readElements(element.content)
}

function readElements(bytes: Buffer): Element[] {
  const elements: Element[] = []
  for (let start = 0; start < bytes.length;) {
    let contentStart = start + 2
    let length = bytes.readUInt8(start + 1)
    if (length >= 0x80) {
      const sizeBytes = length & 0x7f
      // Throws for the indefinite length, which DER does not have, and for more than 6 bytes.
      length = bytes.readUIntBE(contentStart, sizeBytes)
      contentStart += sizeBytes
    }
    const end = contentStart + length
    if (end > bytes.length) throw new RangeError('an element is longer than what holds it')
    elements.push({
      tag: bytes.readUInt8(start),
      bytes: bytes.subarray(start, end),
      content: bytes.subarray(contentStart, end),
    })
    start = end
  }
  return elements
}
