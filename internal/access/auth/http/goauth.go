package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/usertoken"
)

// Compat makes the requests those of mosquitto-go-auth. They have only its fields, which are in the
// body with every method.
type Compat struct {
	On     bool
	Method string
	// Bearer sends the user name in the header Authorization instead of a field, and no password.
	Bearer bool
	// Tokens verifies that user name if it has a Secret. The field username then has its claim.
	Tokens usertoken.Verifier
}

// goAuthFields are the fields that go-auth sends. A service may refuse a request with others.
var goAuthFields = []string{"username", "password", "clientid", "topic", "acc"}

// reduce changes the fields of a request to those of go-auth. valid is false if the request must
// not be sent, because the client has no valid token.
func (b *Backend) reduce(
	to *endpoint, c *broker.Client, fields map[string]any,
) (t usertoken.Token, valid bool) {
	o := &b.o.Compat
	if !o.On {
		return t, true
	}
	maps.DeleteFunc(fields, func(name string, _ any) bool {
		return !slices.Contains(goAuthFields, name)
	})
	if !o.Bearer {
		return t, true
	}
	delete(fields, "username")
	delete(fields, "password")
	verify := o.Tokens.ForTopics
	if to != b.access {
		delete(fields, "clientid")
		verify = o.Tokens.ForLogin
	}
	if o.Tokens.Secret == "" {
		return t, true
	}
	t, valid = verify(c.Username)
	fields["username"] = t.User
	return t, valid
}

// errNoAnswer means that a service of go-auth has responded with neither yes nor no.
var errNoAnswer = errors.New("is no answer")

// goAuthAnswer never denies: in go-auth, another backend may still allow.
func (b *Backend) goAuthAnswer(status int, body []byte) (auth.Answer, error) {
	mode := b.o.GoAuth
	ok := mode == "status" || string(body) == "ok"
	switch {
	case status/100 == 4 && status != 408 && status != 429:
		return auth.Unknown(fmt.Sprintf("status %d", status)), nil
	case status/100 != 2:
		return auth.Answer{}, fmt.Errorf("status %d %w", status, errNoAnswer)
	case mode == "json":
		var v struct{ OK single[bool] } // An object without ok is a refusal.
		if json.Unmarshal(body, &v) != nil {
			return auth.Answer{}, fmt.Errorf("expected a JSON object with ok: this %w", errNoAnswer)
		}
		var explanation struct{ Error string }
		if b.o.Compat.On && json.Unmarshal(body, &explanation) != nil {
			return auth.Answer{}, fmt.Errorf("expected a string in error: this %w", errNoAnswer)
		}
		ok = v.OK.value
	}
	if !ok {
		return auth.Unknown("not ok"), nil
	}
	return auth.Answer{Verdict: auth.Allow, Reason: "ok"}, nil
}
