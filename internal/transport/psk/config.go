package psk

import (
	"errors"
	"io"
	"net"
	"unicode/utf8"
)

// Limits of names and keys, in bytes. RFC 4279, 5.3 requires support for identities of 128 bytes
// and keys of 64 bytes. OpenSSL has the same limits as this package, or lower ones.
const (
	MaxIdentity = 256
	MaxKey      = 512
	MaxHint     = 128
)

// ServerConfig configures the server's side of connections. Any number of connections may share it.
type ServerConfig struct {
	// Hint is the identity hint that clients get; empty for none.
	Hint string
	// Lookup returns the key of an identity, which has 1 to MaxKey bytes. Several goroutines may
	// call it at the same time, and it may wait. It should need the same time whether it finds a
	// key or not. The identity is always valid UTF-8 without NUL, of 1 to MaxIdentity bytes.
	Lookup func(identity string) (key []byte, ok bool)
	// Suites are the allowed cipher suites, the preferred one first. Empty: all.
	Suites []Suite
	// KeyLog receives one line per connection in the NSS key log format. Each line is one call of
	// Write, and several goroutines may call it at the same time. With these lines the connections
	// can be decrypted. nil: no log.
	KeyLog io.Writer
}

// Check returns an error if the config is not valid. With such a config every handshake fails.
func (c *ServerConfig) Check() error {
	_, known := choose(c.Suites)
	switch {
	case c.Lookup == nil:
		return errors.New("tls-psk: expected a Lookup")
	case len(c.Hint) > MaxHint:
		return errors.New("tls-psk: expected a hint of at most 128 bytes")
	case !known:
		return errors.New("tls-psk: expected suites of this package")
	}
	return nil
}

// ClientConfig configures the client's side of a connection.
type ClientConfig struct {
	// Identity is the client's name. It must be UTF-8 without NUL, of 1 to MaxIdentity bytes.
	Identity string
	// Key is the pre-shared key, of 1 to MaxKey bytes.
	Key []byte
	// Suites are the offered cipher suites, the preferred one first. Empty: all.
	Suites []Suite
	// Protocols are the protocols offered by ALPN. Empty: ALPN is not used. A server may ignore
	// them.
	Protocols []string
	// KeyLog is the same as in ServerConfig.
	KeyLog io.Writer
}

// Check returns an error if the config is not valid. The error never contains the key. With such a
// config every handshake fails.
func (c *ClientConfig) Check() error {
	_, known := choose(c.Suites)
	switch {
	case !validIdentity(c.Identity):
		return errors.New("tls-psk: expected an identity of 1 to 256 bytes, UTF-8 without NUL")
	case len(c.Key) == 0 || len(c.Key) > MaxKey:
		return errors.New("tls-psk: expected a key of 1 to 512 bytes")
	case !known:
		return errors.New("tls-psk: expected suites of this package")
	}
	for _, name := range c.Protocols {
		if name == "" || len(name) > 255 {
			return errors.New("tls-psk: expected protocols for ALPN of 1 to 255 bytes")
		}
	}
	return nil
}

// validIdentity reports whether an identity follows RFC 4279, 5.1 and has no NUL, because it may
// become a user name of MQTT.
func validIdentity(identity string) bool {
	for _, r := range identity {
		if r == 0 {
			return false
		}
	}
	return identity != "" && len(identity) <= MaxIdentity && utf8.ValidString(identity)
}

// NewListener returns a listener whose connections have the type *Conn. Accept does not wait for
// the handshake.
func NewListener(inner net.Listener, config *ServerConfig) net.Listener {
	return &pskListener{inner, config}
}

type pskListener struct {
	net.Listener
	config *ServerConfig
}

func (l *pskListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Server(conn, l.config), nil
}
