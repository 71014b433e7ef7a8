package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Login is a client of site 0 with a username and a password. It comes and goes by itself,
// subscribes to all LoginTopics, and publishes on them. No other client sees these topics.
type Login struct {
	ID   string `json:"id"` // An added device may have that of another user.
	User string `json:"user"`
	// Device says that the user exists only once a Change has added it as a device, which may use
	// the FirstLoginTopic alone. Other users are in the password file from the beginning.
	Device bool `json:"device,omitempty"`
	// InConsole says that it exists only once a Change has added it to the console. A plan with
	// such a user has no password file.
	InConsole  bool `json:"in_console,omitempty"`
	Persistent bool `json:"persistent,omitempty"`
	QoS        byte `json:"qos,omitempty"` // It is that of the subscriptions.
}

// FirstLoginTopic is the topic that added devices may use, and that the ChangingStream always has.
const FirstLoginTopic = "$logins/0"

// LoginTopics are the topics of the logins.
var LoginTopics = []string{FirstLoginTopic, "$logins/1", "$logins/2"}

// The streams of a plan that changes a Filter. Both are in the flow file.
const (
	ChangingStream = "changing"
	// CompleteStream has all LoginTopics. Its limits are lower, so $s/ prefers the other one.
	CompleteStream = "complete"
)

// SizeLimitBytes is the value of the SizeLimit. Only logins send larger messages.
const SizeLimitBytes = 100_000

// SettingKind says what a Setting is.
type SettingKind string

// The kinds of settings.
const (
	Password  SettingKind = "password" // A User without one does not exist.
	Denial    SettingKind = "denial"   // It is a rule that takes a Right from a User.
	SizeLimit SettingKind = "size-limit"
	Filter    SettingKind = "filter" // The ChangingStream has a Topic.
)

// Right is an action of the rules.
type Right string

// The rights. MayConnect has no topic.
const (
	MayConnect Right = "connect"
	MayRead    Right = "read"
	MayWrite   Right = "write"
)

// Setting is one thing that the operator can set and remove, independently of all others.
type Setting struct {
	Kind  SettingKind `json:"kind"`
	User  string      `json:"user,omitempty"`
	Right Right       `json:"right,omitempty"`
	Topic string      `json:"topic,omitempty"`
	// InConsole puts a Denial into the console's rules, and not into the rules file.
	InConsole bool `json:"in_console,omitempty"`
}

// Change sets or removes a Setting. The operator makes one change after the other. It is no Step,
// because it must not disturb any other client, and so excuses nothing.
type Change struct {
	At Duration `json:"at"`
	Setting
	Removes bool `json:"removes,omitempty"`
	// ByAPI changes the password file by a request, and not by an editor and a reload.
	ByAPI bool `json:"by_api,omitempty"`
	Node  int  `json:"node,omitempty"`
}

// Changes reports whether the plan has a change of some kind.
func (p *Plan) Changes(kind SettingKind) bool {
	return slices.ContainsFunc(p.LoginChanges, func(c Change) bool { return c.Kind == kind })
}

// IsDevice reports whether a user is an added device.
func (p *Plan) IsDevice(user string) bool {
	return slices.ContainsFunc(p.Logins, func(l Login) bool { return l.User == user && l.Device })
}

// HasConsoleUsers reports whether the console has all users, instead of a password file.
func (p *Plan) HasConsoleUsers() bool {
	return slices.ContainsFunc(p.Logins, func(l Login) bool { return l.InConsole })
}

func (p *Plan) hasUser(user string) bool {
	return slices.ContainsFunc(p.Logins, func(l Login) bool { return l.User == user })
}

// drawLogins gives a third of the plans users, and changes of what they may do.
func (g *generator) drawLogins() {
	if g.options.Stock || !g.oneIn(3) {
		return
	}
	for _, user := range []string{"ann", "bob", "eve"} {
		l := Login{ID: user, User: user, Persistent: g.oneIn(2), QoS: 1}
		if l.Persistent && g.Setup.HasTinyQueues() {
			l.QoS = 0 // The drops from its queue would be counted, and so excuse those of others.
		}
		g.Logins = append(g.Logins, l)
	}
	if g.oneIn(3) { // Each login of a device costs an Argon2 hash.
		g.drawDevice()
	}
	for range oneOf(g, 1, 2, 3) {
		g.drawChanges(Setting{Kind: Password, User: oneOf(g, g.Logins...).User})
	}
	for range oneOf(g, 0, 1, 2) {
		g.drawChanges(g.denial())
	}
	if g.isTuned && g.oneIn(2) {
		g.drawChanges(Setting{Kind: SizeLimit})
	}
	if g.oneIn(2) {
		g.drawFilterChanges()
	}
	if g.Seed%4 == 0 {
		g.moveUsersToConsole()
	}
	slices.SortStableFunc(g.LoginChanges, byTime)
}

// moveUsersToConsole also removes all users halfway, the last one too, and later adds them again.
//
// TODO: In some plans no listener takes the console's users, so adding the first one fails, as with
// SEED=519087424 and 519087436. Tenants may be the cause. Find out whether the plan is wrong.
func (g *generator) moveUsersToConsole() {
	for i := range g.Logins {
		l := &g.Logins[i]
		l.InConsole = !l.Device
		if l.ID != l.User {
			continue
		}
		s, length := Setting{Kind: Password, User: l.User}, Duration(g.length())
		if l.InConsole {
			g.LoginChanges = append(g.LoginChanges, Change{Setting: s})
		}
		g.LoginChanges = append(g.LoginChanges,
			Change{At: length / 2, Setting: s, Removes: true},
			Change{At: length * 7 / 8, Setting: s})
	}
}

// drawDevice adds a device, with a second client that has the id of another user.
func (g *generator) drawDevice() {
	const user = "plug"
	g.Logins = append(g.Logins,
		Login{ID: oneOf(g, g.Logins...).ID, User: user, Device: true},
		Login{ID: user, User: user, Device: true, QoS: 1})
	g.LoginChanges = append(g.LoginChanges, Change{
		At: Duration(g.between(0, 8*time.Second)), Setting: Setting{Kind: Password, User: user},
		Node: g.nodeOf(0),
	})
}

func (g *generator) denial() Setting {
	s := Setting{
		Kind: Denial, User: oneOf(g, g.Logins...).User, InConsole: g.oneIn(2),
		Right: oneOf(g, MayConnect, MayRead, MayRead, MayWrite, MayWrite),
	}
	if s.Right != MayConnect {
		s.Topic = oneOf(g, LoginTopics...)
	}
	return s
}

// drawChanges sets and removes a setting in turn. A password may begin with either.
func (g *generator) drawChanges(s Setting) {
	times := make([]time.Duration, oneOf(g, 1, 1, 2, 3))
	for i := range times {
		times[i] = g.between(2*time.Second, g.length())
		if len(g.moments) > 0 && g.oneIn(2) {
			offset := oneOf(g, g.between(-100*time.Millisecond, 0), g.between(0, 2*time.Second))
			times[i] = max(oneOf(g, g.moments...)+offset, 0)
		}
	}
	slices.Sort(times)
	removes := s.Kind == Password && g.oneIn(2)
	for _, at := range times {
		g.LoginChanges = append(g.LoginChanges, Change{
			At: Duration(at), Setting: s, Removes: removes, Node: g.nodeOf(0),
			ByAPI: s.Kind == Password && g.oneIn(2),
		})
		removes = !removes
	}
}

// drawFilterChanges changes the filters of a stream, sometimes while the flow file is empty.
func (g *generator) drawFilterChanges() {
	fillsDisk := g.hasStep(DiskFull) || g.hasStep(DiskNearlyFull)
	if fillsDisk && g.hasStep(EmptyFlowFile) {
		return // A retired stream gives way to a full disk.
	}
	g.drawChanges(Setting{Kind: Filter, Topic: oneOf(g, LoginTopics[1:]...)})
	if !fillsDisk && g.oneIn(8) {
		at := time.Duration(g.LoginChanges[len(g.LoginChanges)-1].At)
		g.add(at-time.Second, Step{Do: EmptyFlowFile, For: Duration(2 * time.Second)})
	}
}

func (g *generator) hasStep(a Action) bool {
	return slices.ContainsFunc(g.Steps, func(s Step) bool { return s.Do == a })
}

func (p *Plan) validateLogins() error {
	for i, l := range p.Logins {
		isSame := func(other Login) bool { return other.ID == l.ID && other.Device == l.Device }
		switch {
		case l.ID == "" || l.User == "" || l.QoS > 1:
			return fmt.Errorf("login %s: expected an id, a user, and a qos up to 1", line(l))
		case l.Device != p.IsDevice(l.User):
			return fmt.Errorf("login %s: expected a device, like others of its user", line(l))
		case l.InConsole != (p.HasConsoleUsers() && !l.Device):
			return fmt.Errorf("login %s: expected all but devices in the console, or none", line(l))
		case slices.ContainsFunc(p.Logins[:i], isSame):
			return fmt.Errorf("login %s: expected an id of its own", line(l))
		case l.Device && l.Persistent && l.ID != l.User:
			return fmt.Errorf("login %s: expected a clean session under another id", line(l))
		}
	}
	for _, c := range p.LoginChanges {
		if err := p.validateChange(&c); err != nil {
			return fmt.Errorf("login change %s: %w", line(c), err)
		}
	}
	if !slices.IsSortedFunc(p.LoginChanges, byTime) {
		return errors.New("login_changes: expected the order of their times")
	}
	return nil
}

func byTime(a, b Change) int { return cmp.Compare(a.At, b.At) }

func (p *Plan) validateChange(c *Change) error {
	kinds := []SettingKind{Password, Denial, SizeLimit, Filter}
	rights := []Right{MayConnect, MayRead, MayWrite}
	needsUser := c.Kind == Password || c.Kind == Denial
	needsTopic := c.Kind == Filter || c.Kind == Denial && c.Right != MayConnect
	switch {
	case len(p.Logins) == 0:
		return errors.New("expected a plan with logins")
	case !slices.Contains(kinds, c.Kind):
		return fmt.Errorf("expected one of the kinds %q", kinds)
	case needsUser && !p.hasUser(c.User), !needsUser && c.User != "":
		return errors.New("expected a user of the logins for a password or a denial, and else none")
	case c.Kind == Denial && !slices.Contains(rights, c.Right):
		return fmt.Errorf("expected one of the rights %q", rights)
	case c.Kind != Denial && (c.Right != "" || c.InConsole):
		return errors.New("expected right and in_console only for a denial")
	case needsTopic && !slices.Contains(LoginTopics, c.Topic), !needsTopic && c.Topic != "":
		return fmt.Errorf("expected one of %q to filter, read or write, and else none", LoginTopics)
	case c.Kind == Filter && c.Topic == FirstLoginTopic:
		return errors.New("expected another topic than the one that the stream always has")
	case c.At < 0 || c.Node < 0 || c.Node >= p.Setup.Sites[0]:
		return errors.New("expected no negative time, and a node of site 0")
	}
	return nil
}

// dropLogins leaves out changes, and then the logins that no change is about.
func (sh *shrinker) dropLogins() {
	sh.try(func(p *Plan) { p.Logins, p.LoginChanges = nil, nil })
	for i := range slices.Backward(sh.best.LoginChanges) {
		sh.try(func(p *Plan) { p.LoginChanges = slices.Delete(p.LoginChanges, i, i+1) })
	}
	for _, l := range sh.best.Logins {
		smaller := *sh.best
		smaller.Logins = slices.DeleteFunc(slices.Clone(smaller.Logins),
			func(other Login) bool { return other == l })
		if smaller.validateLogins() == nil {
			sh.try(func(p *Plan) { p.Logins = smaller.Logins })
		}
	}
}
