package newdevice

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// maxNamed is how many usernames a node reports.
const maxNamed = 10

// acceptsAnyUsername reports whether the broker has no passwords yet. Its first user ends that.
func (o *operation) acceptsAnyUsername() bool {
	return o.Console.Users() == "" && !slices.ContainsFunc(o.Config().Listeners, hasPasswordFile)
}

func hasPasswordFile(l config.Listener) bool { return l.PasswordFile != "" }

// uncheckedNamesHere returns some usernames that clients of this node send without a login. The
// timeline adds the clients that have left, such as sensors that sleep.
func (o *operation) uncheckedNamesHere(context.Context, struct{}) ([]string, error) {
	unchecked := make(map[string]bool)
	connects := timeline.Filter{Events: []reason.Event{reason.Connected}}
	for page := range o.Timeline.Pages(connects) {
		for i := range page {
			if e := &page[i]; e.User != "" && e.Tenant == "" {
				unchecked[e.User] = true
			}
		}
	}
	for session := range o.Broker.Sessions() {
		c := session.Client()
		if c != nil && c.HasUsername && !c.LoggedIn && !session.Internal() {
			unchecked[c.Username] = true
		}
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(unchecked)), o.Console.IsRemoved)
	return names[:min(len(names), maxNamed)], nil
}

// checkNobodyIsLockedOut refuses the first user while clients send other usernames.
func (o *operation) checkNobodyIsLockedOut(ctx context.Context, own string) error {
	answers, err := o.uncheckedNames.Send(ctx, struct{}{}, "")
	if err != nil {
		return err
	}
	if len(answers.Missing) > 0 {
		return admin.NewProblem(http.StatusConflict, "would_lock_out", "the first user may lock "+
			"out clients of these nodes, which have not answered: "+
			strings.Join(answers.Missing, ", "))
	}
	var others []string
	for _, answer := range answers.All {
		for _, name := range answer.Value {
			if name != own {
				others = append(others, fmt.Sprintf("%.100q", name))
			}
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	return admin.NewProblem(http.StatusConflict, "would_lock_out", "with its first user, the "+
		"broker begins to check all passwords. That may lock out the clients with the usernames "+
		strings.Join(slices.Compact(others), ", ")+". Give them logins first, as the guide "+
		"\"Closing an open broker\" shows")
}

// isNameInUseHere reports whether a session of this node, or a recent connection, has a username.
func (o *operation) isNameInUseHere(_ context.Context, name string) (bool, error) {
	for session := range o.Broker.Sessions() {
		if user, _ := session.Username(); user == name && session.Tenant() == "" {
			return true, nil
		}
	}
	isOfUser := func(e timeline.Event) bool { return e.User == name && e.Tenant == "" }
	for page := range o.Timeline.Pages(timeline.Filter{Events: []reason.Event{reason.Connected}}) {
		if slices.ContainsFunc(page, isOfUser) {
			return true, nil
		}
	}
	return false, nil
}

// checkNoCertificateIsReplaced refuses to tie a name to a new key while a client uses that name, as
// one with a certificate of "unio cert client" does.
func (o *operation) checkNoCertificateIsReplaced(ctx context.Context, name string) error {
	if o.Console.IsRemoved(name) {
		return nil
	}
	answers, err := o.isNameInUse.Send(ctx, name, "")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(answers.All, func(a fanout.Answer[bool]) bool { return a.Value }) {
		return admin.NewProblem(http.StatusConflict, "would_lock_out", "a client has the username "+
			name+" already. It would be locked out until it has the new certificate")
	}
	return nil
}
