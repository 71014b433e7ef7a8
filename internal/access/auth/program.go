package auth

import (
	"context"
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// ProgramName is the name of the chain link that asks the program which embeds the server.
const ProgramName = "program"

// ErrUnknownUser is the error of an Authenticator of the program that does not know a user. The
// next backend is asked then.
var ErrUnknownUser = errors.New("unknown user")

// Program returns the backend that asks an Authenticator of the program.
func Program(a broker.Authenticator) Backend { return &program{a} }

type program struct{ broker.Authenticator }

func (*program) Name() string { return ProgramName }

// Check implements Backend.
func (p *program) Check(ctx context.Context, r *Request) (Answer, error) {
	return answerOf(r.Client, p.Authenticate(ctx, r.Client, r.Password))
}

// answerOf returns the answer that an Authenticator has given with its error and in the fields of
// the client. An error with another reason code than for a wrong password means that it could not
// decide, or that the client must get this code.
func answerOf(c *broker.Client, err error) (Answer, error) {
	code, _ := asReason(err)
	switch {
	case err == nil:
		return Answer{
			Verdict: Allow, Reason: "accepted", Username: c.Username, Attributes: c.Attributes,
			Expires: c.Expires,
		}, nil
	case errors.Is(err, ErrUnknownUser):
		return Unknown(err.Error()), nil
	case code == 0 && !errors.Is(err, context.DeadlineExceeded), code == mqtt.NotAuthorized,
		code == mqtt.BadUserNameOrPassword:
		return Denied(err.Error()), nil
	}
	return Answer{}, err
}

// Exchange implements Exchanger.
func (p *program) Exchange(ctx context.Context, c *broker.Client, method string) Exchange {
	x, err := p.Authenticator.Exchange(ctx, c, method)
	if err != nil {
		return nil
	}
	return &programExchange{c, x}
}

type programExchange struct {
	c *broker.Client
	x broker.Exchange
}

// Next implements Exchange.
func (x *programExchange) Next(ctx context.Context, data []byte) ([]byte, *Answer, error) {
	reply, done, err := x.x.Next(ctx, data)
	if err == nil && !done {
		return reply, nil, nil
	}
	a, err := answerOf(x.c, err)
	if err != nil {
		return nil, nil, err
	}
	return reply, &a, nil
}

// Recheck implements Rechecker. An Authenticator that cannot decide again accepts its clients until
// they leave.
func (p *program) Recheck(ctx context.Context, c *broker.Client, _ any) (bool, error) {
	r, ok := p.Authenticator.(broker.Revalidator)
	if !ok {
		return true, nil
	}
	a, err := answerOf(c, r.Revalidate(ctx, c))
	return a.Verdict == Allow, err
}
