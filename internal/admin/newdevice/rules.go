package newdevice

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"unicode"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/topic"
)

// maxFilter is the size of the longest further topic, in bytes.
const maxFilter = 200

const findTheRule = " In the console, Simulate under Access shows which rule decides."

func checkFilter(filter string) error {
	if len(filter) > maxFilter || strings.ContainsFunc(filter, unicode.IsControl) {
		return fmt.Errorf("expected filters of at most %d bytes, without control characters",
			maxFilter)
	}
	if strings.HasPrefix(filter, "$share/") {
		return fmt.Errorf("%q: expected the filter without $share/GROUP/", filter)
	}
	if err := topic.ValidFilter(filter); err != nil {
		return fmt.Errorf("%q: %w", filter, err)
	}
	return nil
}

// clientAt returns a client of a listener. Without a name it is anonymous.
func clientAt(l *config.Listener, name string) *broker.Client {
	c := &broker.Client{
		ID: name, Username: name, HasUsername: name != "", Listener: l.Name(), CleanStart: true,
		LocalAddr: &net.TCPAddr{Port: int(l.Port)},
	}
	if l.TLS.On() {
		c.Transport = &broker.Transport{TLS: "TLSv1.3"}
	}
	return c
}

// clientsOf returns a device as a client of each listener that takes its login, and at which its
// topics have their own names.
func (o *operation) clientsOf(d *NewDevice) (clients []*broker.Client) {
	listeners := o.Config().Listeners
	for i := range listeners {
		l := &listeners[i]
		c := clientAt(l, d.Name)
		switch {
		case d.Cert && takesCertificates(l):
			c.Transport.CommonName, c.Transport.Username = d.Name, d.Name
		case d.Cert || !takesPasswords(l) || l.MountPoint != "":
			continue
		case !o.Access.Authenticator.TakesExtra(l.Name()):
			continue
		}
		clients = append(clients, c)
	}
	return clients
}

// takesPasswords reports whether a listener has MQTT clients that its transport does not name.
func takesPasswords(l *config.Listener) bool {
	return l.Protocol < config.HTTPAPI && !l.IdentityAsUsername && !l.SubjectAsUsername
}

// checkFirstMessage warns if the snippets of an endpoint would be denied. Unlike checkRights, it
// also asks the backends that have ACLs.
func (o *operation) checkFirstMessage(d *AddedDevice, at *DeviceEndpoint) {
	question := explain.Question{
		Action: "publish", Topic: stateTopic(d.Name), ClientID: d.Name, Username: d.Name,
		Listener: at.listener, TLS: at.TLS, CleanStart: true,
	}
	if d.Certificate != "" {
		question.CommonName = d.Name
	}
	answer, err := o.decide(question)
	if err != nil || !answer.Allow {
		d.warn(fmt.Sprintf("Other rules may keep %s from publishing to %s at port %d.%s",
			d.Name, stateTopic(d.Name), at.Port, findTheRule))
	}
}

// checkRights warns if the rules of any listener give a device less or more than its own topics.
func (o *operation) checkRights(d *AddedDevice, clients []*broker.Client) {
	var less, more []string
	authorizer := o.Access.Authorizer
	for _, c := range clients {
		for _, rules := range authorizer.InForce().RulesAt(c.Listener) {
			less = append(less, deniedOf(rules.For(c), d.Topics)...)
		}
		reachable := authorizer.Reachable(c, []string{acl.AllTopics})
		more = append(more, acl.Beyond(reachable, d.Topics)...)
	}
	if len(less) > 0 {
		d.warn(fmt.Sprintf("Other rules may keep %s from using %s.%s", d.Name, less[0],
			findTheRule))
	}
	if len(more) > 0 {
		d.warn(fmt.Sprintf("An earlier line of the console's rules lets %s use other topics, too, "+
			"such as %s.%s", d.Name, cmp.Or(more[0], "#"), findTheRule))
	}
}

// checkMountPoints warns of the listeners that take a device's password, but move its topics.
func (o *operation) checkMountPoints(d *AddedDevice) {
	for _, l := range o.Config().Listeners {
		if l.MountPoint != "" && takesPasswords(&l) && o.Access.Authenticator.TakesExtra(l.Name()) {
			d.warn(fmt.Sprintf("At %s, %s is denied its topics, because they begin with the mount "+
				"point %s there.", l.Name(), d.Name, l.MountPoint))
		}
	}
}

// deniedOf returns the parts of some filters that rules may deny.
func deniedOf(rules *acl.Decider, own []string) (denied []string) {
	for _, filter := range own {
		isGranted, exceptions := rules.Coverage(filter)
		if !isGranted {
			denied = append(denied, filter)
		}
		denied = append(denied, exceptions...)
	}
	return denied
}

// checkOthers warns of the listeners at which a client needs no login to use a device's topics.
func (o *operation) checkOthers(d *AddedDevice) {
	var open []string
	listeners := o.Config().Listeners
	for i := range listeners {
		if l := &listeners[i]; o.isOpen(l, d) {
			open = append(open, l.Name())
		}
	}
	if len(open) > 0 {
		d.warn(fmt.Sprintf("Clients without a login can still use the topics of %s, at %s. The "+
			"guide \"Closing an open broker\" shows how to end that.", d.Name,
			strings.Join(open, " and ")))
	}
}

// isOpen reports whether a client without a login may use some of a device's own topics at a
// listener. One that checks no passwords lets it claim any username, also that of the device.
func (o *operation) isOpen(l *config.Listener, d *AddedDevice) bool {
	own, isVisible := filters.Intersection(d.Topics[0], below(l.MountPoint))
	if !isVisible || !takesPasswords(l) || l.TLS.RequireCertificate || l.TLS.PSKHint != "" {
		return false
	}
	for _, name := range []string{"", d.Name, "not-" + d.Name} {
		c := clientAt(l, name)
		decision, _ := o.Access.Authenticator.Foresee(c)
		// A backend that is asked about an anonymous client may leave it to allow_anonymous.
		mayEnter := decision != nil && decision.Allowed ||
			decision == nil && name == "" && l.AllowAnonymous
		if mayEnter && len(o.Access.Authorizer.Reachable(c, []string{own})) > 0 {
			return true
		}
	}
	return false
}

// below returns a filter with all topics below the whole levels of a mount point.
func below(mountPoint string) string {
	return mountPoint[:strings.LastIndexByte(mountPoint, '/')+1] + "#"
}

// stateTopic returns the topic to which the snippets publish.
func stateTopic(name string) string { return name + "/state" }
