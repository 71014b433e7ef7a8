package replica

// ForgetFailure makes Close close the logs of a Replica that has failed for no fault of theirs.
func (r *Replica) ForgetFailure() { r.logs.failed.Store(false) }
