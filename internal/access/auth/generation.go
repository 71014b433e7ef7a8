package auth

import (
	"bytes"
	"io"
	"iter"
	"sync"
)

// generation holds the options that are in force between two calls of Set.
type generation struct {
	owner *Authenticator
	Options
	// users counts the calls that use the generation. Add is called only while it is the current
	// one.
	users sync.WaitGroup
}

// newGeneration returns the options with a complete chain for each listener.
func newGeneration(o Options, gate *Gate) *generation {
	g := &generation{Options: o}
	g.complete(gate)
	g.Listeners = make(map[string]Listener, len(o.Listeners))
	for name, l := range o.Listeners {
		l.complete(gate)
		l.addExtra(o.Extra, gate)
		g.Listeners[name] = l
	}
	return g
}

func (l *Listener) complete(gate *Gate) {
	if l.Chain != nil {
		return
	}
	l.Chain = []Backend{Transport()}
	if l.Passwords != nil {
		l.Chain = append(l.Chain, PasswordFile(l.Passwords, gate))
	}
}

func (g *generation) listener(name string) *Listener {
	if l, ok := g.Listeners[name]; ok {
		own := l // only this copy is allocated, and only for a listener with settings of its own
		return &own
	}
	return &g.Listener
}

// retire waits until no call uses the generation any more. Then it closes the backends that next
// does not contain.
func (g *generation) retire(next *generation) {
	g.users.Wait()
	kept := map[Backend]bool{}
	if next != nil {
		next.each(func(b Backend) { kept[b] = true })
	}
	g.each(func(b Backend) {
		if c, ok := b.(io.Closer); ok && !kept[b] {
			kept[b] = true // close it only once
			_ = c.Close()  // the backend only answered questions, so an error loses nothing
		}
	})
}

// each calls fn for the backends of all listeners, and for the backends that they wrap.
func (g *generation) each(fn func(Backend)) {
	visit := func(l Listener) {
		for _, b := range l.Chain {
			for b != nil {
				fn(b)
				w, ok := b.(interface{ Unwrap() Backend })
				if !ok {
					break
				}
				b = w.Unwrap()
			}
		}
	}
	visit(g.Listener)
	for _, l := range g.Listeners {
		visit(l)
	}
}

// usersChangedSince yields the users of password files and the extra users who are new, or have
// another hash than in an earlier generation. It may repeat a name.
func (g *generation) usersChangedSince(old *generation) iter.Seq[string] {
	type change struct{ before, after *Passwords }
	changes := map[change]bool{{old.Extra, g.Extra}: true, {old.Passwords, g.Passwords}: true}
	for name, l := range g.Listeners {
		changes[change{old.listener(name).Passwords, l.Passwords}] = true
	}
	return func(yield func(string) bool) {
		for c := range changes {
			if c.after == nil || c.after == c.before {
				continue
			}
			for name, h := range c.after.users {
				was := c.before.HashOf(name)
				if (was == nil || !bytes.Equal(was.sum, h.sum)) && !yield(name) {
					return
				}
			}
		}
	}
}
