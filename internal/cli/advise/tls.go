package advise

import (
	"crypto/tls"
	"errors"
)

func tlsConnect(t *trial) (outcome, error) {
	if err := t.secure(); err != nil {
		return outcome{}, err
	}
	state := t.conn.ConnectionState()
	return pass("%s with %s", tls.VersionName(state.Version),
		tls.CipherSuiteName(state.CipherSuite)), nil
}

// refuses returns the test with a flawed certificate. The device must have accepted the valid one,
// or it would pass by refusing everything.
func refuses(f flaw) func(*trial) (outcome, error) {
	return func(t *trial) (outcome, error) {
		if !t.trusted {
			if err := t.secure(); err != nil {
				return outcome{}, err
			}
		}
		err := t.open(f)
		if errors.Is(err, errRefused) {
			return pass("%v", err), nil
		}
		return fail("the device accepted %s, and sent data: it must verify the server", f), err
	}
}
