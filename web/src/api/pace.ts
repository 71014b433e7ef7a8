// A request that is repeated may keep the broker busy for a hundredth of the time.
const share = 100

export type Timed<T> = { value: T; took: number }

// timed adds to a response how many milliseconds it took.
export async function timed<T>(request: Promise<T>): Promise<Timed<T>> {
  const began = performance.now()
  const value = await request
  return { value, took: performance.now() - began }
}

// paced returns the refetch interval for a timed query: least milliseconds, or more if it is slow.
export const paced =
  (least: number) =>
  (query: { state: { data?: { took: number } } }): number =>
    Math.max(least, share * (query.state.data?.took ?? 0))
