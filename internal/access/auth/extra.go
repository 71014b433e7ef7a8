package auth

import "slices"

// SetExtra replaces Options.Extra. Otherwise it is like Set, and must not be called at the same
// time.
func (a *Authenticator) SetExtra(extra *Passwords) {
	g := a.use()
	defer g.users.Done()
	o := g.Options
	o.Extra = extra
	a.Set(o)
}

// TakesExtra reports whether the extra users may log in at a listener.
func (a *Authenticator) TakesExtra(listener string) bool {
	g := a.use()
	defer g.users.Done()
	return g.listener(listener).TakesExtra
}

// addExtra replaces the extra users of the chain. They share the backend of the password file, so
// that each login computes one hash, and its time does not tell who exists.
func (l *Listener) addExtra(extra *Passwords, gate *Gate) {
	if !l.TakesExtra {
		return
	}
	l.Chain = slices.Clone(l.Chain)
	i := slices.IndexFunc(l.Chain, func(b Backend) bool { return b.Name() == PasswordFileName })
	if i < 0 {
		i = len(l.Chain)
	} else {
		l.Chain = slices.Delete(l.Chain, i, i+1)
	}
	if l.Passwords != nil || extra != nil {
		l.Chain = slices.Insert(l.Chain, i, Backend(&passwordFile{l.Passwords, extra, gate}))
	}
}

// of returns the users that decide about a name.
func (f *passwordFile) of(user string) *Passwords {
	if f.extra != nil &&
		(f.users == nil || f.users.Len() == 0 || f.extra.Has(user) && !f.users.Has(user)) {
		return f.extra
	}
	return f.users
}

// Has reports whether a user exists.
func (p *Passwords) Has(user string) bool {
	_, known := p.users[user]
	return known
}
