package http

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

var (
	_ auth.Source = (*Backend)(nil)
	_ auth.Asker  = (*Backend)(nil)
)

// HasACL implements auth.Source.
func (b *Backend) HasACL() bool { return b.o.ACLURL != "" }

// FetchACL implements auth.Source.
func (b *Backend) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error {
	if b.o.SuperuserURL == "" || !c.HasUsername {
		return nil
	}
	a, err := b.ask(ctx, b.o.SuperuserURL, map[string]any{"username": c.Username})
	f.Superuser = a.Verdict == auth.Allow
	return err
}

// Ask implements auth.Asker. The request has the fields of both EMQX and go-auth.
func (b *Backend) Ask(ctx context.Context, q broker.Access) (acl.Say, error) {
	action, accesses := "publish", []int{acl.AccessWrite}
	if q.Action == broker.ActionSubscribe {
		action, accesses = "subscribe", []int{acl.AccessSubscribe}
		// A service for go-auth may allow every subscription, and guard only the reading.
		if b.o.GoAuth != "" || b.o.StatusOnly {
			accesses = append(accesses, acl.AccessRead)
		}
	}
	for _, access := range accesses {
		a, err := b.ask(ctx, b.o.ACLURL, withTenant(q.Client, map[string]any{
			"username": q.Client.Username, "clientid": q.Client.ID, "topic": string(q.Topic),
			"acc": access, "action": action, "qos": q.QoS, "retain": q.Retain,
		}))
		switch {
		case err != nil || a.Verdict == auth.Deny:
			return acl.SaysNo, err
		case a.Verdict == auth.NotMine:
			return acl.SaysNothing, nil
		}
	}
	return acl.SaysYes, nil
}

// goAuthAnswer never denies: in go-auth, another backend may still allow.
func goAuthAnswer(mode string, status int, body []byte) (auth.Answer, error) {
	ok := mode == "status" || string(body) == "ok"
	switch {
	case status/100 == 4 && status != 408 && status != 429:
		return auth.Unknown(fmt.Sprintf("status %d", status)), nil
	case status/100 != 2:
		return auth.Answer{}, fmt.Errorf("status %d is no answer", status)
	case mode == "json":
		var v struct{ OK single[*bool] }
		if json.Unmarshal(body, &v) != nil || v.OK.value == nil {
			return auth.Answer{}, errors.New("expected a JSON object with ok")
		}
		ok = *v.OK.value
	}
	if !ok {
		return auth.Unknown("not ok"), nil
	}
	return auth.Answer{Verdict: auth.Allow, Reason: "ok"}, nil
}
