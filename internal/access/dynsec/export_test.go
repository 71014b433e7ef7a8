package dynsec

// Waiting returns the number of requests that nobody has begun to handle.
func (s *Security) Waiting() int {
	s.waitingMu.Lock()
	defer s.waitingMu.Unlock()
	return len(s.waiting)
}
