// Package newdevice has the operation behind "Add a device" and "unio user add". It creates a
// console user with console rules that confine it to its own topics, and returns what to paste into
// the device. [ClientIDs] keeps such a device away from the sessions of other users.
//
// Names have only letters, digits and three signs, and the broker chooses the password. Tasmota's
// console has no quoting and ESPHome expands $ even within quotes, so no other text is safe in all
// snippets.
package newdevice

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// NewDevice is the request for a login.
type NewDevice struct {
	Name   string   `json:"name" maxLength:"1000" doc:"the username, and the first level of the device's topics: a letter, and up to 31 letters, digits and _.-"`
	Topics []string `json:"topics,omitempty" maxItems:"20" doc:"further topic filters that it may publish and subscribe to"`
	Host   string   `json:"host,omitempty" maxLength:"253" doc:"the name or address at which the device reaches the broker; by default an address of the broker"`
	Cert   bool     `json:"cert,omitempty" doc:"give it a certificate instead of a password"`
	Force  bool     `json:"force,omitempty" doc:"create it even if that locks out clients whose usernames are not checked so far, or a backend does not answer whether it has the name"`
}

// AddedDevice is a login that was just created.
type AddedDevice struct {
	Name      string           `json:"name"`
	Password  string           `json:"password" doc:"shown only now; empty for a device with a certificate"`
	Topics    []string         `json:"topics" nullable:"false" doc:"the filters that it may use, beginning with its own"`
	Created   time.Time        `json:"created"`
	Endpoints []DeviceEndpoint `json:"endpoints" nullable:"false" doc:"at most one with TLS, which comes first, and one without"`
	Files     []string         `json:"files,omitempty" doc:"the ACL and rules files that have got lines for the device"`
	Warnings  []string         `json:"warnings" nullable:"false"`

	Certificate string `json:"certificate,omitempty" doc:"in PEM, if cert was set"`
	Key         string `json:"key,omitempty" doc:"the certificate's private key in PEM, shown only now"`
}

// passwordLength gives 100 random bits, and is short enough to type.
const passwordLength = 20

var (
	validName = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_.-]{0,31}$`)
	validHost = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)
)

// operation adds devices.
type operation struct {
	api.Sources
	ids            *ClientIDs
	decide         func(explain.Question) (*explain.Answer, error)
	uncheckedNames *fanout.Request[struct{}, []string]
	isNameInUse    *fanout.Request[string, bool]
}

// Mount adds the operation. decide answers a question by the rules in force.
func Mount(
	a *admin.API, s api.Sources, ids *ClientIDs,
	decide func(explain.Question) (*explain.Answer, error),
) {
	o := &operation{Sources: s, ids: ids, decide: decide}
	o.uncheckedNames = fanout.Add(s.Nodes, "unchecked-usernames", o.uncheckedNamesHere)
	o.isNameInUse = fanout.Add(s.Nodes, "username-in-use", o.isNameInUseHere)
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPost, "/devices", "add-device",
		"Users", "Create a login with rights to its own topics, and get what to paste"),
		func(ctx context.Context, in *struct{ Body NewDevice }) (*addedBody, error) {
			added, err := o.add(ctx, &in.Body)
			return &addedBody{added}, err
		})
}

type addedBody struct{ Body *AddedDevice }

func (o *operation) add(ctx context.Context, d *NewDevice) (*AddedDevice, error) {
	admin.Note(ctx, slog.String("user", d.Name), slog.Any("topics", d.Topics),
		slog.Bool("force", d.Force), slog.Bool("cert", d.Cert))
	if err := d.check(); err != nil {
		return nil, err
	}
	doubts, err := o.checkNameIsFree(ctx, d)
	if err != nil {
		return nil, err
	}
	beginsChecks := !d.Cert && o.acceptsAnyUsername()
	if beginsChecks && !d.Force {
		if err := o.checkNobodyIsLockedOut(ctx, d.Name); err != nil {
			return nil, err
		}
	}
	if d.Cert && !d.Force {
		if err := o.checkNoCertificateIsReplaced(ctx, d.Name); err != nil {
			return nil, err
		}
	}
	added := &AddedDevice{
		Name: d.Name, Created: time.Now().UTC(),
		Topics: append([]string{d.Name + "/#"}, d.Topics...), Warnings: doubts,
	}
	clients := o.clientsOf(d)
	device := &access.Device{Name: d.Name, Filters: added.Topics, Clients: clients}
	if d.Cert {
		device.Key, err = o.issueCertificate(added)
	} else {
		added.Password = rand.Text()[:passwordLength]
		device.Hash, err = auth.NewHash(auth.PBKDF2, auth.FastIterations, []byte(added.Password))
	}
	if err != nil {
		return nil, err
	}
	changedFiles, err := o.Console.AddDevice(device)
	if err != nil {
		return nil, problemOf(err)
	}
	// No error may follow, because the password or the key would be lost.
	added.Files = changedFiles
	admin.Note(ctx, slog.Any("files", changedFiles))
	o.addEndpoints(added, d.Host)
	o.checkRights(added, clients)
	if !d.Cert {
		o.checkMountPoints(added)
	}
	o.checkOthers(added)
	if len(clients) > 0 {
		o.ids.warnOfTakeover(ctx, added, clients[0])
	}
	if beginsChecks {
		added.warn("This is the broker's first user. From now on, it checks the password of " +
			"every client that sends a username.")
	}
	if !o.Config().Persistence {
		added.warn("The broker has no persistence, so it forgets this login when it stops.")
	}
	if !o.Config().Persistence && d.Cert {
		added.warn("After that, it accepts the certificate for all topics, even if you have " +
			"removed the user. Set 'persistence true'.")
	}
	return added, nil
}

func (d *AddedDevice) warn(text string) {
	if !slices.Contains(d.Warnings, text) {
		d.Warnings = append(d.Warnings, text)
	}
}

// CheckName returns what is wrong with the name of a device. A valid one can also name a file.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return errors.New("expected a name such as kitchen-sensor: a letter, and then up to 31 " +
			"letters, digits, _, . or -, all in ASCII")
	}
	return nil
}

// check returns what is wrong with a request.
func (d *NewDevice) check() error {
	if err := CheckName(d.Name); err != nil {
		return admin.Invalid("body.name", err.Error())
	}
	address, err := netip.ParseAddr(d.Host)
	isAddress := err == nil && address.Zone() == ""
	if d.Host != "" && !isAddress && !validHost.MatchString(d.Host) {
		return admin.Invalid("body.host", "expected a host name or an IP address, without a port")
	}
	for _, filter := range d.Topics {
		if err := checkFilter(filter); err != nil {
			return admin.Invalid("body.topics", err.Error())
		}
	}
	return nil
}

// checkNameIsFree returns warnings about the backends that have not told whether they have a name.
func (o *operation) checkNameIsFree(ctx context.Context, d *NewDevice) (doubts []string, _ error) {
	if !d.Cert && !o.Console.TakesUsers() {
		return nil, admin.NewProblem(http.StatusConflict, "no_listener",
			access.ErrNoListener.Error()+". Create the login where the others are")
	}
	if err := o.Console.CheckReachable(d.Name); err != nil {
		return nil, admin.Invalid("body.name", err.Error())
	}
	found := o.Console.FindUser(ctx, o.Config(), d.Name)
	if len(found.Places) > 0 {
		return nil, problemOf(fmt.Errorf("%w in %s", access.ErrUserExists, found))
	}
	const effect = "A user with the same name there would be locked out, or confined like the device"
	doubts = []string{}
	if d.Cert { // Each such device would get a warning about its own listener.
		found.Unasked = slices.DeleteFunc(found.Unasked,
			func(backend string) bool { return backend == auth.TransportName })
	}
	if len(found.Unasked) > 0 {
		doubts = append(doubts, fmt.Sprintf("These backends cannot be asked whether they have the "+
			"name %s: %s. %s.", d.Name, strings.Join(found.Unasked, ", "), effect))
	}
	if len(found.Failed) == 0 {
		return doubts, nil
	}
	failure := fmt.Sprintf("whether the name is free could not be asked of %s. %s",
		strings.Join(found.Failed, "; "), effect)
	if !d.Force {
		return nil, admin.NewProblem(http.StatusConflict, "would_lock_out", failure)
	}
	return append(doubts, "The device was added, although "+failure+"."), nil
}

// problemOf converts an error of the Console to the error that the API sends.
func problemOf(err error) error {
	_, isOfFile := errors.AsType[*access.FileError](err)
	switch {
	case errors.Is(err, access.ErrUserExists):
		return admin.NewProblem(http.StatusConflict, "name_taken", err.Error()+
			": choose another name, or delete that user first").
			WithField("body.name")
	case errors.Is(err, access.ErrRulesFull):
		return admin.NewProblem(http.StatusConflict, "too_many", err.Error())
	case errors.Is(err, access.ErrOldNodes):
		return admin.NewProblem(http.StatusConflict, "old_nodes", err.Error())
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	case isOfFile:
		return admin.NewProblem(http.StatusConflict, "not_writable", err.Error())
	}
	return err
}
