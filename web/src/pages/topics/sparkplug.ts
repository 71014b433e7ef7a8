// Field numbers of Sparkplug B: of a payload, and of a metric.
const metrics = 2
const [name, alias, datatype] = [1, 2, 4]

type Field = { id: number; integer: bigint; content: Uint8Array; whole: Uint8Array }

// fields splits a Protobuf message. It stops at a field that is cut off.
function fields(data: Uint8Array): Field[] {
  const all: Field[] = []
  let at = 0
  const read = () => {
    let n = 0n
    for (let shift = 0n, byte = 128; byte > 127 && shift < 70n; shift += 7n) {
      byte = data[at++] ?? 0
      n |= BigInt(byte & 127) << shift
    }
    return n
  }
  while (at < data.length) {
    const from = at
    const tag = Number(read())
    const integer = tag % 8 === 0 || tag % 8 === 2 ? read() : 0n
    const size = [0, 8, Number(integer), Infinity, Infinity, 4][tag % 8] ?? Infinity
    at += size
    if (at <= data.length) {
      all.push({ id: tag >> 3, integer, content: data.subarray(at - size, at), whole: data.subarray(from, at) })
    }
  }
  return all
}

const varint = (n: number): number[] => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >> 7)])
const encode = (id: number, content: number[]) => [(id << 3) | 2, ...varint(content.length), ...content]
const find = (all: Field[] | undefined, id: number) => all?.find((f) => f.id === id)

// birthTopic returns the topic of the birth that declares the aliases of a topic, or ''.
export function birthTopic(topic: string): string {
  const birth = topic.replace(/((?:^|\/)spBv1\.0\/[^/]+\/[ND])(?:DATA|CMD)\//, '$1BIRTH/')
  return birth === topic ? '' : birth
}

// resolve gives metrics that have only an alias the name and datatype from a birth. The others are
// named after their alias, and counted as unknown.
export function resolve(data: Uint8Array, birth: Uint8Array): { data: Uint8Array; unknown: number } {
  const declared = new Map(
    fields(birth)
      .filter((f) => f.id === metrics)
      .map((f) => fields(f.content))
      .map((m) => [find(m, alias)?.integer, m]),
  )
  let [unknown, read] = [0, 0]
  const named = fields(data).flatMap((f) => {
    read += f.whole.length
    const metric = f.id === metrics ? fields(f.content) : []
    const key = find(metric, alias)?.integer
    if (key === undefined || find(metric, name)?.content.length) {
      return [...f.whole]
    }
    const known = find(declared.get(key), name)?.content
    unknown += known ? 0 : 1
    return encode(metrics, [
      // of a repeated field, the last one counts
      ...(find(declared.get(key), datatype)?.whole ?? []),
      ...f.content,
      ...encode(name, [...(known ?? new TextEncoder().encode(`alias ${key.toString()}`))]),
    ])
  })
  return { data: Uint8Array.from([...named, ...data.subarray(read)]), unknown }
}
