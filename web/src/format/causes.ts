// Why a connection has ended, in a few words, and what an operator can do about it. The names are
// those of docs/reasons.md.
const causes: Record<string, readonly [words: string, advice?: string]> = {
  disconnect: ['clean disconnect'],
  closed: [
    'closed without DISCONNECT',
    'The client exited, or something in between closed the connection. If this always happens after the same ' +
      'interval, a firewall is closing idle connections: give the client a shorter keep alive.',
  ],
  failed: ['network error', "Check the client's network."],
  keep_alive: [
    'keep alive timeout',
    'The client lost its network or power, or it hangs. If it is healthy, give it a longer keep alive.',
  ],
  write_timeout: ['write timed out', 'The client is not reading, or its network is down.'],
  taken_over: [
    'session taken over',
    'A newer connection used the same client id. Once is normal. If it keeps happening, two clients share an id.',
  ],
  protocol_error: ['protocol error', 'Fix the client, or change the option named in the reason.'],
  not_authorized: [
    'no longer authorized',
    'Its user, its certificate or the access rules changed. Check what the last reload changed.',
  ],
  expired: ['credentials expired', 'The client needs a new token to reconnect.'],
  administrative_action: [
    'by an operator or the cluster',
    'If the reason names an operator, the Audit page has the record. If it names a node, the session has moved, or ' +
      'the cluster has lost its majority: see the page Nodes.',
  ],
  shutdown: ['broker shutdown'],
  crash: [
    'broker crash',
    "The client was connected when the broker ended without a shutdown. The time is the broker's last sign of life. " +
      "Check the host's power supply, its memory and its system log.",
  ],
  busy: ['broker overloaded', 'The memory limit was reached, or the disk is full.'],
  fault: ['internal error', 'The log has the details. Please report it.'],
}

export const causeWords = (cause: string) => causes[cause]?.[0] ?? cause.replaceAll('_', ' ')

// The advice for these causes is only for the broker's own operators.
const aboutTheBroker = new Set(['not_authorized', 'administrative_action', 'crash', 'busy', 'fault'])

// causeAdvice returns what an operator can do. tenant is the operator's own, if there is one.
export const causeAdvice = (cause: string, tenant?: string) =>
  tenant && aboutTheBroker.has(cause) ? undefined : causes[cause]?.[1]
