package session

// Phase is the phase of a connection. It never goes back, and may skip phases.
type Phase uint8

// The phases of a connection.
const (
	Opening        Phase = iota // the handshakes below MQTT run, or the broker waits for CONNECT
	Authenticating              // CONNECT has arrived, and is not answered yet
	Live                        // CONNACK with success was sent: messages may follow
	Moved                       // another broker has taken over, and this one is a proxy
	// the cause of the end is known; only output that waits already is still sent
	Closing
	// the broker reads nothing more: another connection may use the session
	Gone
)

// Enter changes to the phase to, unless the connection is in that phase or a later one. It returns
// the old phase.
func (p *Phase) Enter(to Phase) (was Phase) {
	was = *p
	*p = max(was, to)
	return was
}
