package access

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/observe/reason"
)

// program has the hooks of the program that embeds the server.
type program struct {
	backends    []auth.Backend
	authorizers []broker.Authorizer
}

// Embed adds hooks of the program that embeds the server. The Authenticator is asked before all
// backends of the configuration. The Authorizer is asked after the rules, and both must allow what
// a client wants. Either may be nil. Call Embed before Prepare.
func (a *Access) Embed(n broker.Authenticator, z broker.Authorizer) {
	if n != nil {
		a.program.backends = append(a.program.backends, auth.Program(n))
	}
	if z != nil {
		a.program.authorizers = append(a.program.authorizers, z)
	}
}

// ask puts the program at the beginning of each chain.
func (p *program) ask(o *auth.Options) {
	if len(p.backends) == 0 {
		return
	}
	for name, l := range o.Listeners {
		l.Chain = slices.Concat(p.backends, l.Chain)
		o.Listeners[name] = l
	}
}

// Judge returns the Authorizer for the broker.
func (a *Access) Judge() broker.Authorizer {
	if len(a.program.authorizers) == 0 {
		return a.Authorizer
	}
	return judges{a}
}

// judges are the rules and the Authorizers of the program together.
type judges struct{ *Access }

// Authorize implements broker.Authorizer.
func (j judges) Authorize(q broker.Access) bool {
	return j.Authorizer.Authorize(q) && j.program.allows(q)
}

func (p *program) allows(q broker.Access) bool {
	return !slices.ContainsFunc(p.authorizers, func(z broker.Authorizer) bool {
		return !z.Authorize(q)
	})
}

// Why returns the reason why something was denied.
func (a *Access) Why(q broker.Access) *reason.Reason {
	if len(a.program.authorizers) > 0 && a.Authorizer.Authorize(q) {
		why := ""
		if a.Policies != nil {
			why = a.Policies.Denial(q)
		}
		return reason.OfDenial(q.Action, cmp.Or(why, "the program denies it"), "", "")
	}
	text, option, file := a.Authorizer.Denial(q)
	if f := a.loaded.Load().byPath[file]; f != nil && f.stale.Load() {
		text += staleHint
	}
	return reason.OfDenial(q.Action, text, option, file)
}

// IsDeniedAsInMosquitto reports whether an ACL file or dynamic security has denied something.
func (a *Access) IsDeniedAsInMosquitto(q broker.Access) bool {
	option := a.Why(q).Option
	return option == "acl_file" || option == "plugin_opt_config_file"
}
