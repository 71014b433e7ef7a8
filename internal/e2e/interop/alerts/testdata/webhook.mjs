// A webhook that prints its port, and then a line for each event.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

// After a kill, a flow may repeat its last request. It then has the same Idempotency-Key.
const seen = new Set()
const server = createServer(async (request, response) => {
  const { event, kind, name = '-' } = await json(request)
  const key = request.headers['idempotency-key']
  if (!seen.has(key)) {
    seen.add(key)
    console.error(`got ${event} ${kind} ${name}`)
  }
  response.end()
})
server.listen(0, '127.0.0.1', () => console.error(`port ${server.address().port}`))
