package stored

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/inspect"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate"
	"github.com/uniomq/unio/internal/migrate/installation"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/store/disk"
)

// takeover is one takeover of a whole Mosquitto installation.
type takeover struct {
	*migration
	file        string // Mosquitto's configuration
	cfg         *config.Config
	mistakes    config.Errors // in Mosquitto's configuration
	plan        *installation.Plan
	content     *disk.Content // nil if Mosquitto has stored nothing
	report      *migrate.Report
	largest     int // bytes of the largest stored message
	store       string
	out, errOut io.Writer
}

// installation takes over the configuration at file with everything that it names. With the flag
// --check it only says what it would do.
func (m *migration) installation(cmd *cobra.Command, file string) error {
	t := &takeover{migration: m, file: file, out: cmd.OutOrStdout(), errOut: cmd.ErrOrStderr()}
	read := t.read
	if _, hasInstaller := installation.OfInstaller(); hasInstaller || hasFilesBeside(file) {
		read = t.readInMosquittosFolder
	}
	if err := read(); err != nil {
		return exit.Failed(files.Explain(err))
	}
	hindrances := t.hindrances()
	if len(hindrances) == 0 || m.dryRun {
		t.describe()
	}
	switch {
	case len(hindrances) > 0:
		return exit.With(exit.Failure,
			fmt.Errorf("nothing was written: %w", errors.Join(hindrances...)))
	case m.dryRun:
		fmt.Fprintln(t.out,
			"\nNothing was written. 'unio migrate' without --check does all of this.")
		return t.remaining(t.mistakes.Add(t.checkConverted(), "", 0, ""))
	}
	if err := t.write(); err != nil {
		return exit.Failed(fmt.Errorf("nothing was written: %w", explain(files.Explain(err))))
	}
	t.sayWhatNext()
	path := t.plan.To.ConfigFile()
	cfg, err := config.Check(path)
	look := inspect.Files
	if t.plan.To.User != "" {
		look = inspect.Service
	}
	_, wrong := look(cfg, path)
	return t.remaining(config.Errors(nil).Add(err, "", 0, "").Add(wrong, "", 0, ""))
}

// hasFilesBeside reports whether a configuration names a file by a relative path that leads to it
// only from the configuration's own folder. Mosquitto is then started there.
func hasFilesBeside(file string) bool {
	cfg, _ := config.Check(file) // Its mistakes are reported later.
	for _, l := range cfg.Listeners {
		for _, path := range []string{
			l.PasswordFile, l.ACLFile, l.TLS.CertFile, l.TLS.PSKFile, l.DynamicSecurity.ConfigFile,
		} {
			if path == "" || filepath.IsAbs(path) {
				continue
			}
			_, here := os.Stat(path)
			_, beside := os.Stat(filepath.Join(filepath.Dir(file), path))
			if here != nil && beside == nil {
				return true
			}
		}
	}
	return false
}

// readInMosquittosFolder is like read, but takes the relative paths of the configuration from its
// folder. Users of Windows always start Mosquitto there.
func (t *takeover) readInMosquittosFolder() error {
	current, err := os.Getwd()
	if err != nil {
		return err
	}
	for _, path := range []*string{&t.file, &t.source, &t.to} {
		if *path == "" {
			continue
		}
		*path, err = filepath.Abs(*path)
		if err != nil {
			return err
		}
	}
	if os.Chdir(filepath.Dir(t.file)) != nil {
		return t.read() // It says that the file is missing.
	}
	return errors.Join(t.read(), os.Chdir(current))
}

// read reads everything of Mosquitto, and plans what to write.
func (t *takeover) read() error {
	if _, err := os.Stat(t.file); errors.Is(err, fs.ErrNotExist) {
		return exit.With(exit.Invalid, fmt.Errorf("there is no configuration %s; if Mosquitto "+
			"has another one: unio migrate FILE", t.file))
	}
	to, err := t.places()
	if err != nil {
		return err
	}
	if t.plan, err = installation.New(t.file, to); err != nil {
		return err
	}
	t.check()
	if to.User != "" {
		t.cfg.User = to.User
		if t.cfg.Origin("user", -1).File == "" {
			t.plan.Add("user " + to.User)
		}
		t.mistakes = t.mistakes.Add(inspect.Certificates(t.cfg, t.file), "", 0, "")
	}
	t.source = cmp.Or(t.source, t.cfg.MosquittoDB())
	if t.cfg.Persistence {
		t.store = filepath.Join(to.Data, filepath.Base(t.cfg.StorePath()))
		err = t.readStored()
	}
	t.addNotes()
	return err
}

// places returns the folders of the new installation: those of the system, or that of --to.
func (m *migration) places() (installation.Places, error) {
	to := installation.System()
	if m.to == "" {
		if _, err := user.Lookup(account.ServiceUser); err == nil {
			to.User = account.ServiceUser
		}
		return to, nil
	}
	dir, err := filepath.Abs(m.to)
	if err != nil {
		return to, err
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return to, exit.With(exit.Invalid,
			fmt.Errorf("--to: expected a folder, and %s is a file", m.to))
	}
	return installation.Below(dir), nil
}

// check finds the mistakes in the configuration and its files.
func (t *takeover) check() {
	var err error
	t.cfg, err = config.Check(t.file)
	warnings, wrong := unio.CheckFiles(t.cfg)
	for _, w := range warnings {
		// Mosquitto may use a CA that Unio cannot. The other warnings are not about what differs.
		if strings.HasSuffix(w.Option, "cafile") || strings.HasSuffix(w.Option, "capath") {
			t.note(w.String())
		}
	}
	t.mistakes = t.mistakes.Add(err, "", 0, "").Add(wrong, "", 0, "")
	t.mistakes = slices.DeleteFunc(t.mistakes,
		func(e *config.Error) bool { return t.plan.Replaces(e.File, e.Line) })
	for _, w := range slices.Concat(t.cfg.Warnings, t.cfg.Differences) {
		if !t.plan.Replaces(w.File, w.Line) {
			t.note(w.String())
		}
	}
	t.noteIneffectiveRules()
}

// checkConverted returns the mistakes in the password and ACL files that come from a plugin.
func (t *takeover) checkConverted() error {
	var mistakes config.Errors
	for _, f := range t.plan.Files {
		if f.Option == "password_file" || f.Option == "acl_file" {
			mistakes = mistakes.Add(access.CheckFile(f.Option, f.Path, f.Text), "", 0, "")
		}
	}
	if len(mistakes) == 0 {
		return nil
	}
	return mistakes
}

// noteIneffectiveRules names the lines without effect in the ACL files that come from a plugin.
func (t *takeover) noteIneffectiveRules() {
	for _, f := range t.plan.Files {
		if f.Option != "acl_file" {
			continue
		}
		if rules, err := acl.Parse(f.From, f.Text); err == nil {
			for _, w := range rules.Warnings() {
				w.Line-- // The copy has one more line at its top.
				t.note(w.String())
			}
		}
	}
}

// readStored reads what Mosquitto has stored, if there is something.
func (t *takeover) readStored() error {
	if t.cfg.PersistenceLocation == "" {
		t.plan.Add("persistence_location " + t.plan.To.Data + string(filepath.Separator))
	}
	db, err := migrate.ReadFile(t.source)
	if errors.Is(err, migrate.ErrNothingStored) {
		t.note("there is no " + t.source + ": no stored data is migrated. Mosquitto writes this " +
			"file when it stops. If it is elsewhere, name it with --db")
		return nil
	}
	if err != nil {
		return err
	}
	for i := range db.Messages {
		t.largest = max(t.largest, len(db.Messages[i].Payload))
	}
	if t.content, t.report, err = migrate.Plan(db, migrate.OptionsOf(t.cfg)); err != nil {
		return fmt.Errorf("%s: %w", t.source, err)
	}
	return nil
}

func (t *takeover) note(text string) { t.plan.Notes = append(t.plan.Notes, text) }

// addNotes adds what differs from Mosquitto and is not about a single line.
func (t *takeover) addNotes() {
	for _, path := range t.plan.InTheWay() {
		if t.replace || path == t.plan.To.ConfigFile() { // a package makes one
			t.plan.SetAside(path)
		}
	}
	if t.replace && t.store != "" {
		t.plan.SetAside(t.store)
	}
	if t.cfg.Origin("max_packet_size", -1).File == "" {
		t.notePacketSize()
	}
	if t.cfg.MaxInflightMessages > 0 {
		t.note(fmt.Sprintf("Unio sends a client no more while it has not acknowledged %d "+
			"messages; Mosquitto 2.0 does not always wait. If a client acknowledges in larger "+
			"batches, raise max_inflight_messages, or its queue fills up",
			t.cfg.MaxInflightMessages))
	}
	certificates := false
	for _, l := range t.cfg.Listeners {
		certificates = certificates || l.TLS.CertFile != ""
		hasRemedy := strings.Contains(l.TLS.Ciphers, certs.OlderDevices)
		if l.TLS.CertFile != "" && l.TLS.Version != "tlsv1.3" && !hasRemedy {
			t.noteSuites(&l)
		}
	}
	if certificates {
		t.note(
			"certificates and keys stay where they are, so programs that renew them keep working")
	}
	if t.cfg.SQLiteFile != "" {
		t.note(t.cfg.SQLiteFile +
			" cannot be read: its sessions and retained messages are not migrated")
	}
}

// noteSuites tells about the cipher suites that Mosquitto accepts at a listener, and Unio does not.
func (t *takeover) noteSuites(l *config.Listener) {
	t.note(fmt.Sprintf("listener %s refuses older devices whose cipher suites have no forward "+
		"secrecy, such as AES128-SHA, unless ciphers names these. With an RSA certificate, the "+
		"line 'ciphers %s' admits them. Suites with DHE or CCM, and AES256-SHA256, are not "+
		"available", l.Name(), certs.OlderDevices))
}

// notePacketSize tells about the default of max_packet_size. It raises the limit if a stored
// message is larger.
func (t *takeover) notePacketSize() {
	const most = "max_packet_size 268435460"
	limit := fmt.Sprintf("Unio refuses packets of more than %d bytes, as Mosquitto 2.1 does; "+
		"Mosquitto 2.0 has no limit. ", t.cfg.MaxPacketSize)
	if t.largest < int(t.cfg.MaxPacketSize) {
		t.note(limit + "Set max_packet_size if clients send larger ones")
		return
	}
	t.plan.Add(most)
	t.note(limit + fmt.Sprintf("A stored message has %d bytes, so the new configuration has %s",
		t.largest, most))
}

// hindrances returns all that must be changed before anything can be written.
func (t *takeover) hindrances() []error {
	var all []error
	if pid := installation.Running(t.file); pid != 0 {
		command := "systemctl stop mosquitto"
		if runtime.GOOS == "windows" {
			command = "net stop mosquitto"
		}
		stop := fmt.Sprintf("Mosquitto runs as process %d, and writes its data when it stops; "+
			"stop it first: %s", pid, command)
		if t.dryRun {
			t.note(stop)
		} else {
			all = append(all, errors.New(stop))
		}
	}
	if err := t.plan.CheckFree(); err != nil {
		all = append(all, err)
	}
	if t.content == nil && !t.replace || t.store == "" {
		return all
	}
	err := disk.CheckEmpty(t.store)
	if err != nil && (!t.replace || !errors.Is(err, disk.ErrNotEmpty)) {
		all = append(all, explain(err))
	}
	if info, err := os.Stat(t.source); err == nil && t.content != nil {
		// Unio's log has everything once more
		err = disk.CheckSpace(t.store, 2*uint64(info.Size()), 0)
		if err != nil {
			all = append(all, err)
		}
	}
	return all
}

// describe says what is written, and what will differ.
func (t *takeover) describe() {
	fmt.Fprintln(t.out, "New files:")
	for _, f := range t.plan.Files {
		fmt.Fprintf(t.out, "- %s, from %s\n", f.Path, f.From)
		if f.Link != "" {
			fmt.Fprintf(t.out, "- %s, a link to it\n", f.Link)
		}
	}
	if t.content != nil {
		fmt.Fprintf(t.out, "- %s, from %s\n", t.store, t.source)
	}
	fmt.Fprintln(t.out, "\nWhat differs from Mosquitto:")
	for _, note := range t.plan.Notes {
		fmt.Fprintf(t.out, "- %s.\n", strings.TrimSuffix(note, "."))
	}
	if t.report != nil {
		fmt.Fprint(t.out, "\nStored data. ")
		_, _ = t.report.WriteTo(t.out) // like the lines above
	}
}

// ownerFor returns the user that a broker with this configuration changes to, or nil.
func ownerFor(cfg *config.Config) (*files.Owner, error) {
	become, err := account.Of(cfg)
	if err != nil || become == nil {
		return nil, err
	}
	return new(become.Owner()), nil
}

// write writes all or nothing.
func (t *takeover) write() error {
	owner, err := ownerFor(t.cfg)
	if err != nil {
		return err
	}
	undo, err := t.plan.Write(owner)
	if err != nil || t.content == nil {
		return err
	}
	if err := importAll(t.store, t.content, t.newFolder(t.cfg), t.errOut); err != nil {
		undo()
		return err
	}
	return nil
}

func (t *takeover) sayWhatNext() {
	start := "unio -c " + terminal.Quote(t.plan.To.ConfigFile())
	switch _, hasInstaller := installation.OfInstaller(); {
	case t.to == "" && hasInstaller:
		start = strings.Join(installation.WindowsRestart(), ", then ")
	case t.to == "" && runtime.GOOS != "windows":
		start = "systemctl enable unio && systemctl restart unio, or " + start
	}
	fmt.Fprintf(t.out, `
Everything is written. None of Mosquitto's files were changed.

Start Unio:  %s
Go back:     stop Unio and start Mosquitto, which continues with its own files as they are now
`, start)
}

// remaining reports the mistakes that keep a broker with the configuration from starting.
func (t *takeover) remaining(mistakes config.Errors) error {
	if len(mistakes) == 0 {
		return nil
	}
	mistakes.Sort()
	fmt.Fprintf(t.errOut, "\nUnio will not start until this is fixed:\n%v\n", mistakes)
	return exit.Reported(exit.OfConfig(mistakes))
}
