// Writes the metrics history of a home's last week, which no walk could wait for.
import { writeFile } from 'node:fs/promises'
import { crc32 } from 'node:zlib'

// periods has the seconds between two messages of each sensor.
export const periods = [10, 10, 15, 17, 20, 23, 30, 30, 41, 45, 60, 60]

const names = ['connections', 'messages_received', 'messages_sent', 'delivery_p99', 'ack_p99']

/** @param {number} step @param {number} index @param {number[]} numbers */
function rowOf(step, index, numbers) {
  const row = Buffer.alloc(16 + 4 * names.length)
  row.writeUInt32LE(step, 4)
  row.writeBigInt64LE(BigInt(index), 8)
  names.forEach((_, i) => row.writeFloatLE(numbers[i] ?? NaN, 16 + 4 * i))
  row.writeUInt32LE(crc32(row.subarray(4)), 0)
  return row
}

/**
 * numbersOf returns the row of the step that ends at a second.
 * @param {number} end @param {number} step
 */
function numbersOf(end, step) {
  const sentUntil = (/** @type {number} */ second) =>
    periods.reduce((sum, period, i) => sum + Math.floor((second + 7 * i) / period), 0)
  const rate = (sentUntil(end) - sentUntil(end - step)) / step
  const latency = 0.0002 + 0.0001 * Math.sin(end) ** 2
  return [periods.length + 1, rate, rate, latency, 4 * latency]
}

/**
 * writePastWeek writes a history in which the broker was down from one second since 1970 to another.
 * @param {string} path @param {[number, number]} down
 * @param {(end: number, step: number) => number[]} numbersAt returns a row, in the order of names.
 */
export async function writePastWeek(path, [stopped, started], numbersAt = numbersOf) {
  const now = Math.floor(Date.now() / 1000)
  const rows = [Buffer.from(`unio history 1 ${names.join(' ')}\n`), rowOf(0, started, [])]
  for (const [step, seconds] of [
    [10, 86_400],
    [300, 7 * 86_400],
  ]) {
    for (let index = Math.ceil((now - seconds) / step); index * step <= now; index++) {
      if (index * step <= stopped || index * step > started) {
        rows.push(rowOf(step, index, numbersAt(index * step, step)))
      }
    }
  }
  await writeFile(path, Buffer.concat(rows))
}
