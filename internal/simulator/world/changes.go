package world

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// consoleFile is what the API calls the place of the console's users.
const consoleFile = "(console)"

// makeChanges is the operator of the logins.
func (w *world) makeChanges() {
	for _, planned := range w.plan.LoginChanges {
		if max(w.now(), time.Duration(planned.At)) > time.Duration(w.plan.Length) {
			return
		}
		w.sleepUntil(time.Duration(planned.At))
		isSet := w.valueOf(planned.Setting) != 0
		switch {
		case planned.Removes && !isSet, !planned.Removes && isSet && planned.Kind != plan.Password:
		case planned.Kind == plan.Password && !isSet && w.plan.IsDevice(planned.User):
			w.addDevice(planned)
		default:
			if err := w.makeChange(planned); err != nil {
				w.complain(history.Complaint{
					Rule: history.Unfinished, Subject: string(planned.Kind), Node: planned.Node,
					Text: fmt.Sprintf("the change %+v fails: %v", planned.Setting, err),
				})
				return
			}
		}
	}
}

// beginChange notes a change that the servers may have from now on.
func (w *world) beginChange(planned plan.Change) *history.Change {
	c := &history.Change{Setting: planned.Setting, Requested: w.now(), Done: history.Never}
	w.record(func(h *history.History) {
		h.Logins.Changes = append(h.Logins.Changes, c)
		if !planned.Removes {
			c.Value = len(h.Logins.Changes)
		}
		w.settings.values[c.Setting] = c.Value
	})
	return c
}

// finishChange notes the success of a change, and tells a user the new password.
func (w *world) finishChange(c *history.Change, p password) {
	c.Done = w.now()
	if c.Kind == plan.Password && c.Value != 0 {
		w.record(func(*history.History) {
			w.settings.given[c.User] = append(w.settings.given[c.User], p)
		})
	}
}

func (w *world) makeChange(planned plan.Change) (err error) {
	c := w.beginChange(planned)
	attempts := 0
	ask := func(request func(*adminClient, *history.Change) error) error {
		c.How, c.EndsSessions = "through the API", c.Kind == plan.Password && c.Value == 0
		return w.insist(0, planned.Node, func(api *adminClient) error {
			attempts++
			return request(api, c)
		})
	}
	switch {
	case c.Kind == plan.SizeLimit || c.Kind == plan.Filter:
		c.How = "by a reload"
		err = w.reloadSite(0)
	case c.InConsole:
		err = ask(changeConsoleRules)
	case c.Kind == plan.Password && (w.plan.IsDevice(c.User) || w.plan.HasConsoleUsers()):
		err = ask(changeConsoleUser)
	case c.Kind == plan.Password && planned.ByAPI:
		w.keepCopy(editOf(c))
		err = ask(changeFileUser)
	default:
		c.How = fmt.Sprint("in the file of node", planned.Node)
		e := editOf(c)
		w.keepCopy(e)
		err = w.editFile(w.nodes[planned.Node], e)
	}
	if err != nil {
		return err
	}
	w.finishChange(c, passwordOf(c))
	if attempts > 1 {
		w.outwaitRequests()
	}
	return nil
}

// keepCopy edits the operator's own copy of a file, which a single broker gets with a new disk.
func (w *world) keepCopy(e edit) {
	w.record(func(*history.History) {
		w.settings.files[e.file] = e.apply(w.settings.files[e.file])
	})
}

// outwaitRequests waits until a request that has failed can no longer take effect, and so undo a
// later change. It returns at the end of the plan, after which there is none.
func (w *world) outwaitRequests() {
	for w.now() <= time.Duration(w.plan.Length) {
		now, isCalm := w.now(), false
		w.record(func(h *history.History) {
			isCalm = !slices.ContainsFunc(h.Disturbances, func(d *history.Disturbance) bool {
				return slices.Contains(d.Sites, 0) && now < d.To+history.Recovery/2
			})
		})
		if isCalm {
			return
		}
		time.Sleep(time.Second)
	}
}

// addDevice asks only once. If that adds the device without an answer, nobody knows its password,
// which is the same to the logins as no device.
func (w *world) addDevice(planned plan.Change) {
	requested := w.now()
	var added struct{ Password string }
	device := keys{"name": planned.User, "topics": []string{plan.FirstLoginTopic}}
	err := w.nodes[planned.Node].api.call(http.MethodPost, "/devices", device, &added)
	if err != nil {
		w.complainIfCalm(requested, err)
		w.outwaitRequests()
		return
	}
	c := w.beginChange(planned)
	c.Requested, c.How = requested, "as an added device"
	w.finishChange(c, password{c.Value, added.Password})
}

// complainIfCalm complains of a device that was refused before anything had happened to its site.
func (w *world) complainIfCalm(requested time.Duration, err error) {
	wasDisturbed := false
	w.record(func(h *history.History) { wasDisturbed = len(h.Disturbances) > 0 })
	if !wasDisturbed {
		w.complain(history.Complaint{
			Rule: history.Unfinished, Subject: "device",
			Text: fmt.Sprintf("the device of %.1f s is not added: %v", requested.Seconds(), err),
		})
	}
}

func changeConsoleUser(api *adminClient, c *history.Change) error {
	return changeUser(api, c, consoleFile)
}

func changeFileUser(api *adminClient, c *history.Change) error {
	var users struct{ Files []string }
	if err := api.call(http.MethodGet, "/users", nil, &users); err != nil {
		return err
	}
	if len(users.Files) != 1 {
		return fmt.Errorf("the password files are %q", users.Files)
	}
	return changeUser(api, c, users.Files[0])
}

func changeUser(api *adminClient, c *history.Change, file string) error {
	set := func(text string) error {
		return api.call(http.MethodPut, "/users",
			keys{"file": file, "name": c.User, "password": text}, nil)
	}
	if c.Value != 0 {
		return set(passwordOf(c).text)
	}
	query := url.Values{"file": {file}, "name": {c.User}}
	var ended struct{ Incomplete string }
	err := api.call(http.MethodDelete, "/users?"+query.Encode(), nil, &ended)
	if ended.Incomplete != "" {
		return errors.New(ended.Incomplete)
	}
	if hasStatus(err, http.StatusNotFound) {
		// An earlier attempt may have removed the user, or the node may not have heard of it yet.
		// Only a removal that succeeds is certain, so the next attempt gets a user to remove.
		return errors.Join(err, set("a password that nobody knows"))
	}
	return err
}

func changeConsoleRules(api *adminClient, c *history.Change) error {
	const path = "/rules/console"
	var present struct{ Text string }
	if err := api.call(http.MethodGet, path, nil, &present); err != nil {
		return err
	}
	text := editOf(c).apply(cmp.Or(present.Text, "default pass\n"))
	return api.call(http.MethodPut, path, keys{"text": text, "previous": present.Text}, nil)
}

// editFile edits the file of one node and reloads that, until all members of the site have the
// edit. It edits again if the node has replaced the file by a newer one of its cluster.
func (w *world) editFile(n *node, e edit) error {
	needsReload := false
	return poll(200*time.Millisecond, operatorPatience, func() error {
		if !n.isEnlisted() {
			n = w.members(0)[0]
		}
		if n.serving() == nil {
			return fmt.Errorf("%v does not run", n)
		}
		if path, text := n.readFile(e.file); e.apply(text) != text {
			w.must(os.WriteFile(path, []byte(e.apply(text)), 0o600))
			needsReload = true
		}
		if needsReload {
			if err := n.reload(); err != nil {
				return err
			}
			needsReload = false
		}
		for _, member := range w.members(0) {
			if _, text := member.readFile(e.file); e.apply(text) != text {
				return fmt.Errorf("the file of %v lacks the edit", member)
			}
		}
		return nil
	})
}

// readFile returns an empty text for a file that a new disk does not have yet.
func (n *node) readFile(name string) (path, text string) {
	path = filepath.Join(n.disk.Mount().Dir(), name)
	content, err := files.Read(path, files.MaxText)
	if !errors.Is(err, fs.ErrNotExist) {
		n.world.must(err)
	}
	return path, string(content)
}
