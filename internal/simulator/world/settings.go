package world

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// The files that the operator edits for the logins, and that a cluster shares.
const (
	passwordFile = "passwords"
	rulesFile    = "rules"
)

// settings are those of the logins, as the operator wants them. world.mu guards them.
type settings struct {
	values map[plan.Setting]int  // See history.Change.
	given  map[string][]password // It has all passwords that each user has been told.
	// firstFiles and files have the text of each file by its name, at the beginning and now.
	firstFiles, files map[string]string
}

// setUpLogins gives each user of the password file a password.
func (w *world) setUpLogins() {
	s := &w.settings
	s.values, s.given = make(map[plan.Setting]int), make(map[string][]password)
	s.files = map[string]string{rulesFile: rules}
	for _, l := range w.plan.Logins {
		if l.Device || l.InConsole || s.given[l.User] != nil {
			continue
		}
		c := w.beginChange(plan.Change{Setting: plan.Setting{Kind: plan.Password, User: l.User}})
		c.Requested, c.Done, c.How = -history.Never, -history.Never, "in the password file"
		s.given[l.User] = []password{passwordOf(c)}
		s.files[passwordFile] = editOf(c).apply(s.files[passwordFile])
	}
	s.firstFiles = maps.Clone(s.files)
}

func passwordOf(c *history.Change) password {
	return password{c.Value, fmt.Sprint("password", c.Value)}
}

// edit replaces the lines of a file that begin with a prefix by one line, or removes them.
type edit struct{ file, prefix, line string }

// editOf returns the edit for a password or a denial.
func editOf(c *history.Change) edit {
	if c.Kind == plan.Password {
		e := edit{file: passwordFile, prefix: c.User + ":"}
		if c.Value != 0 {
			const iterations = 2 // Hashes cost real time.
			// It fails only for other arguments.
			h, _ := auth.NewHash(auth.PBKDF2, iterations, []byte(passwordOf(c).text))
			e.line = e.prefix + h.String() + "\n"
		}
		return e
	}
	e := edit{file: rulesFile, prefix: fmt.Sprintf("deny %s user=%s", c.Right, c.User)}
	if c.Topic != "" {
		e.prefix += " topic=" + c.Topic
	}
	e.prefix += "\n"
	if c.Value != 0 {
		e.line = e.prefix
	}
	return e
}

// apply returns the text as it is if it already has the edit. A new line becomes the first one.
func (e edit) apply(text string) string {
	all := slices.Collect(strings.Lines(text))
	if slices.Contains(all, e.line) {
		return text
	}
	isReplaced := func(line string) bool { return strings.HasPrefix(line, e.prefix) }
	return e.line + strings.Join(slices.DeleteFunc(all, isReplaced), "")
}

func (n *node) hasLogins() bool { return n.site == 0 && len(n.world.plan.Logins) > 0 }

// writeAccessFiles writes the password file and the rules file if the disk lacks them. Afterwards
// they are the server's to keep. The node of a cluster gets outdated ones, as from an image, and
// must replace them by those of the others.
func (n *node) writeAccessFiles(dir string) (err error) {
	var texts map[string]string
	n.world.record(func(*history.History) {
		texts = maps.Clone(n.world.settings.files)
		if n.site != 0 || n.world.plan.Setup.IsCluster(0) {
			texts = n.world.settings.firstFiles
		}
	})
	for _, name := range []string{passwordFile, rulesFile} {
		path := filepath.Join(dir, name)
		if _, missing := os.Stat(path); errors.Is(missing, fs.ErrNotExist) {
			err = errors.Join(err, os.WriteFile(path, []byte(texts[name]), 0o600))
		}
	}
	return err
}

// addLoginLines adds the options for all listeners, at which the other clients stay anonymous.
func (n *node) addLoginLines(l *lines, dir string) {
	if !n.hasLogins() {
		return
	}
	if !n.world.plan.HasConsoleUsers() {
		l.add("password_file %s", filepath.Join(dir, passwordFile))
	}
	if !n.world.plan.Setup.Tenants { // Otherwise the configuration has the line.
		l.add("rules_file %s", filepath.Join(dir, rulesFile))
	}
	l.add("auth_ban_attempts 0") // The logins try their old passwords on purpose.
	l.add("auth_ban_delay 0")
	if n.world.valueOf(plan.Setting{Kind: plan.SizeLimit}) != 0 {
		l.add("message_size_limit %d", plan.SizeLimitBytes)
	}
}

func (w *world) valueOf(s plan.Setting) (value int) {
	w.record(func(*history.History) { value = w.settings.values[s] })
	return value
}

// addLoginStreams adds the streams of the logins to a site's flow file. The caller has world.mu.
func (w *world) addLoginStreams(file map[string]keys, site int) {
	if site != 0 || !w.plan.Changes(plan.Filter) {
		return
	}
	filters := []string{plan.FirstLoginTopic}
	for _, name := range plan.LoginTopics {
		if w.settings.values[plan.Setting{Kind: plan.Filter, Topic: name}] != 0 {
			filters = append(filters, name)
		}
	}
	const size = "100M"
	streams := keys{
		plan.ChangingStream: keys{"filters": filters, "max_age": "7d", "max_bytes": size},
		plan.CompleteStream: keys{"filters": plan.LoginTopics, "max_age": "6d", "max_bytes": size},
	}
	maps.Copy(streams, file[string(plan.Stream)])
	file[string(plan.Stream)] = streams
}
