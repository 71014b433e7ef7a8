package http

import (
	"context"
	"errors"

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
	a, err := b.ask(ctx, b.superuser, auth.ValuesOf(c, nil),
		map[string]any{"username": c.Username})
	f.Superuser = a.Verdict == auth.Allow
	if b.o.Compat.On && errors.Is(err, errNoAnswer) { // go-auth goes on to ask about the topic.
		f.Skip("auth_http_superuser_url: the client is no superuser: %v", err)
		return nil
	}
	return err
}

// Ask implements auth.Asker. By default, the request has the fields of both EMQX and go-auth.
func (b *Backend) Ask(ctx context.Context, q broker.Access) (acl.Say, error) {
	action, accesses := "publish", []int{acl.AccessWrite}
	if q.Action == broker.ActionSubscribe {
		action, accesses = "subscribe", []int{acl.AccessSubscribe}
		// A service for go-auth may allow every subscription, and guard only the reading.
		if (b.o.GoAuth != "" || b.o.StatusOnly) && b.access.fields == nil {
			accesses = append(accesses, acl.AccessRead)
		}
	}
	v := auth.Values{Access: q}
	for _, access := range accesses {
		fields := map[string]any{
			"username": q.Client.Username, "clientid": q.Client.ID, "topic": string(q.Topic),
			"acc": access, "action": action, "qos": q.QoS, "retain": q.Retain,
		}
		if b.o.Compat.On && q.Share != "" && access == acl.AccessSubscribe {
			fields["topic"] = "$share/" + q.Share + "/" + string(q.Topic)
		}
		if b.access.fields != nil {
			fields = b.access.object(v)
		}
		a, err := b.ask(ctx, b.access, v, withTenant(q.Client, fields))
		switch {
		case err != nil || a.Verdict == auth.Deny:
			return acl.SaysNo, err
		case a.Verdict == auth.NotMine:
			return acl.SaysNothing, nil
		}
	}
	return acl.SaysYes, nil
}
