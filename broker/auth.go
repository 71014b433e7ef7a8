package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
)

// Errors of clients that send a wrong AUTH.
var (
	errWrongAuth = fmt.Errorf("AUTH with another method than CONNECT, or a wrong reason code: %w",
		mqtt.ProtocolError)
	errUnexpectedAuth = fmt.Errorf("AUTH without a method in CONNECT, or before the last answer: %w",
		mqtt.ProtocolError)
)

// enhancedAuth is the state of a client that has named an authentication method [MQTT-4.12].
type enhancedAuth struct {
	method     string
	isStepping atomic.Bool // A step of a re-authentication runs, and only that one uses exchange.
	exchange   Exchange    // It is nil between two authentications.
}

// check returns an error if an AUTH has another reason code than the exchange needs, or another
// method than CONNECT [MQTT-4.12.0-3, -5].
// [MQTT-4.12.1-1]
func (e *enhancedAuth) check(a *mqtt.Auth) error {
	want := mqtt.ContinueAuthentication
	if e.exchange == nil {
		want = mqtt.ReAuthenticate
	}
	if a.Reason != want || e.method == "" || string(a.Properties.AuthMethod) != e.method {
		return errWrongAuth
	}
	return nil
}

// step gives the data of the client to the Authenticator, and returns the answer. It begins an
// exchange if necessary. The reason code is Success if the client is authenticated. step may wait.
// [MQTT-3.15.2-1]
func (e *enhancedAuth) step(
	ctx context.Context, by Authenticator, client *Client, data []byte,
) (answer *mqtt.Auth, err error) {
	if e.exchange == nil {
		e.exchange, err = by.Exchange(ctx, client, e.method)
		if err != nil {
			return nil, authError(err)
		}
	}
	reply, isDone, err := e.exchange.Next(ctx, data)
	if err != nil {
		return nil, authError(err)
	}
	answer = &mqtt.Auth{Reason: mqtt.ContinueAuthentication}
	if isDone {
		answer.Reason, e.exchange = mqtt.Success, nil
	}
	answer.Properties.SetAuthMethod(e.method)
	if len(reply) > 0 {
		answer.Properties.SetAuthData(reply)
	}
	return answer, nil
}

// authMethod returns the authentication method of CONNECT, or "".
func (c *conn) authMethod() string {
	if c.extra == nil || c.extra.auth == nil {
		return ""
	}
	return c.extra.auth.method
}

// exchange runs the enhanced authentication of a CONNECT.
// [MQTT-4.12.0-2, -4, -6]
func (c *conn) exchange(ctx context.Context, by Authenticator, in *login) error {
	e := &enhancedAuth{method: string(in.connect.Properties.AuthMethod)}
	c.withExtra().auth = e
	data := append([]byte(nil), in.connect.Properties.AuthData...)
	for {
		answer, err := e.step(ctx, by, c.client, data)
		if err != nil {
			return err
		}
		if answer.Reason == mqtt.Success {
			in.connack.Properties.SetAuthMethod(e.method) // [MQTT-4.12.0-5]
			if reply := answer.Properties.AuthData; len(reply) > 0 {
				in.connack.Properties.SetAuthData(reply)
			}
			return nil
		}
		c.writeAuth(answer)
		data, err = c.readAuth(in)
		if err != nil {
			return err
		}
	}
}

func (c *conn) writeAuth(a *mqtt.Auth) {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if c.phase < session.Closing {
		bt.packet(c, a)
	}
}

// reauthenticate handles AUTH from a client that is already connected [MQTT-4.12.1]. The
// Authenticator may block, so each step runs in a goroutine of its own. Meanwhile the connection
// handles other packets.
// [MQTT-4.12.0-7]
func (c *conn) reauthenticate(a *mqtt.Auth) error {
	by := c.b.options.Load().Authenticator
	if by == nil || c.authMethod() == "" || !c.extra.auth.isStepping.CompareAndSwap(false, true) {
		return errUnexpectedAuth
	}
	if err := c.extra.auth.check(a); err != nil {
		return err
	}
	data := append([]byte(nil), a.Properties.AuthData...)
	c.b.wg.Go(func() {
		if err := c.reauthStep(by, data); err != nil {
			c.Close(fmt.Errorf("re-authentication: %w", err)) // [MQTT-4.12.1-2]
		}
	})
	return nil
}

// reauthStep runs one step of a re-authentication, and sends the answer.
func (c *conn) reauthStep(by Authenticator, data []byte) (err error) {
	defer c.containPanic(&err, nil)
	ctx, cancel := context.WithTimeout(c.b.ctx, c.b.options.Load().ConnectTimeout)
	defer cancel()
	answer, err := c.extra.auth.step(ctx, by, c.client, data)
	if err != nil {
		return err
	}
	// This comes first, because the client may send its next AUTH as soon as it has the answer.
	c.extra.auth.isStepping.Store(false)
	c.writeAuth(answer)
	return nil
}

// readAuth waits for the next AUTH of the client, before CONNACK, and returns its authentication
// data. Any other packet is an error.
func (c *conn) readAuth(in *login) ([]byte, error) {
	frame, err := in.Next()
	if err := c.b.countPacket(&in.Reader, frame, err); err != nil {
		return nil, err
	}
	p, err := mqtt.Decode(c.version, frame)
	if err != nil {
		return nil, err
	}
	c.reportReceived(p)
	switch a := p.(type) {
	case *mqtt.Auth:
		if err := c.extra.auth.check(a); err != nil {
			return nil, err
		}
		return append([]byte(nil), a.Properties.AuthData...), nil
	case *mqtt.Disconnect:
		return nil, errDisconnects
	default:
		// [MQTT-3.1.2-30]
		return nil, fmt.Errorf("%v during the authentication: %w", mqtt.Type(frame[0]>>4),
			mqtt.ProtocolError)
	}
}

// AuthenticationOutcome is what an Authenticator has decided about a client.
type AuthenticationOutcome uint8

// The outcomes.
const (
	AuthenticationAccepted    AuthenticationOutcome = iota
	AuthenticationRefused                           // or the client has ended the exchange
	AuthenticationUnavailable                       // the Authenticator could not decide
	authenticationOutcomes
)

// AuthenticationOutcomes is the number of outcomes. Each is less than it.
const AuthenticationOutcomes = int(authenticationOutcomes)

// String returns the outcome in one word.
func (a AuthenticationOutcome) String() string {
	switch a {
	case AuthenticationAccepted:
		return "accepted"
	case AuthenticationRefused:
		return "refused"
	default:
		return "unavailable"
	}
}

func authenticationOutcome(err error) AuthenticationOutcome {
	switch {
	case err == nil:
		return AuthenticationAccepted
	case errors.Is(err, mqtt.ServerUnavailable), errors.Is(err, mqtt.ServerBusy),
		errors.Is(err, context.DeadlineExceeded):
		return AuthenticationUnavailable
	}
	return AuthenticationRefused
}
