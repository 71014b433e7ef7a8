package tenant

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// refusalTexts explain the answers about a tenant's own users, by their auth.Answer.Reason.
var refusalTexts = map[string]string{
	"wrong password":     "wrong password",
	"unknown user":       "the tenant has no such user, and no other backend accepted the login",
	ErrSuspended.Error(): "the tenant was suspended",
}

// ExplainRefusal says why a client was refused, for the operators of the tenant that it has named.
// It uses only what the tenant's own users and things say about the login. The answers of the
// broker's backends would reveal their addresses, and which users other tenants have.
func ExplainRefusal(err error) reason.ForTenant {
	if refusal, ok := errors.AsType[*auth.Refusal](err); ok {
		return explainDecision(refusal.Decision)
	}
	option, ok := errors.AsType[*broker.OptionError](err)
	switch {
	case ok && option.Option == "allow_anonymous":
		return reason.ForTenant{Text: "the client sent no user name"}
	case errors.Is(err, mqtt.QuotaExceeded):
		return reason.ForTenant{Text: "a limit of the tenant or of the broker is reached"}
	case errors.Is(err, mqtt.NotAuthorized):
		return reason.ForTenant{Text: "the rules do not allow the connection, or its will"}
	}
	return reason.ForTenant{}
}

func explainDecision(d *auth.Decision) (why reason.ForTenant) {
	for _, said := range d.Said {
		if said.Err != nil {
			continue
		}
		accepted := said.Answer.Verdict == auth.Allow
		text := refusalTexts[said.Answer.Reason]
		switch {
		case said.Backend == auth.TenantsName && (accepted || text != ""):
			why.Exists = true
			if !accepted {
				why.Text = text
			}
		case said.Backend == auth.PoliciesName && !accepted:
			why.Text = said.Answer.Reason
		}
	}
	if d.Banned {
		why.Text = "the user, the client id or the address is banned, by an operator or after " +
			"too many failed logins"
	} else if d.Failed() {
		why.Text = "the broker could not check the login"
	}
	return why
}

// Created returns when a tenant was created. Its error is one for an operator.
func (ts *Tenants) Created(ctx context.Context, name string) (time.Time, error) {
	r, err := ts.readRecord(ctx, name)
	return r.Created, Problem(err)
}
