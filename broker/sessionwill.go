package broker

// Will returns the request that the Authorizer has allowed for the will of the connected client.
// ok is false if no client is connected, or if it has no will.
func (s Session) Will() (request Access, ok bool) {
	c := s.sub.conn.Load()
	if c == nil {
		return Access{}, false
	}
	c.Lock()
	w := c.will()
	c.Unlock()
	if w == nil {
		return Access{}, false
	}
	m := w.Message
	return Access{
		Client: c.client, Action: ActionWill, QoS: m.QoS, Retain: m.Retain, Size: len(m.Payload),
		Topic: s.b.options.Load().delays.Target([]byte(m.Topic)),
	}, true
}
