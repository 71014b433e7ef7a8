package flow

// FlowWithoutUser returns the name of a flow that has no user and sends to a connector, or "". The
// name is without its tenant.
func (s *editor) FlowWithoutUser(connector string) string {
	m := s.current.Load().managed
	for _, name := range m.users(connector) {
		if m.Flows[name].User == "" {
			return shortName(name)
		}
	}
	return ""
}
