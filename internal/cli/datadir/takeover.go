package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store/disk"
)

// The set-up cannot move a store, because its broker usually still runs. So it leaves a note in the
// new data folder, and the first start with the new configuration moves the data.

// noteName is the name of that note. It has the name of a default folder, and not a path, so that
// whoever may write it cannot make the broker move other files. A second line may have the id of
// the user whose folder it is, which counts only in a data folder of root.
const noteName = "take-over"

// A Trial is the default folder of a start before the set-up. The zero value stands for none.
type Trial struct {
	Dir  string
	note string
}

// OwnTrial returns the trial that this user has started on a port without a configuration file.
func OwnTrial(port uint16) Trial { return trialNamed(os.Geteuid(), nameOfPorts(port)) }

// FindTrial returns the trial that a set-up takes over: a start with the file that it replaces, or
// one without a file on its port. Under sudo, those of the caller count too. It prefers one that
// has data, and then the order given here.
func FindTrial(file string, port uint16) (found Trial) {
	users := []int{os.Geteuid()}
	if caller, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && users[0] == 0 {
		users = append(users, caller)
	}
	for _, name := range []string{nameOfFile(file), nameOfPorts(port)} {
		for _, uid := range users {
			t := trialNamed(uid, name)
			if t.Dir != "" && errors.Is(findData(storeIn(t.Dir)), disk.ErrNotEmpty) {
				return t
			}
			found = cmp.Or(found, t)
		}
	}
	return found
}

// trialNamed returns a default folder of a user, if it has a store.
func trialNamed(uid int, name string) Trial {
	dir, err := trialOf(uid, name)
	if err != nil || !exists(storeIn(dir)) {
		return Trial{}
	}
	t := Trial{Dir: dir, note: name + "\n"}
	if uid != os.Geteuid() {
		t.note += strconv.Itoa(uid) + "\n"
	}
	return t
}

func trialOf(uid int, name string) (string, error) {
	if dir := os.Getenv(Variable); dir != "" {
		return dir, nil
	}
	parent, err := parentOf(uid)
	return filepath.Join(parent, name), err
}

// RequestTakeover makes the first start with a new data folder take over the trial. It reports
// whether there is anything to take over.
func (t Trial) RequestTakeover(data string) (bool, error) {
	if t.Dir == "" || exists(storeIn(data)) {
		return false, nil
	}
	return true, files.Replace(filepath.Join(data, noteName), []byte(t.note))
}

// TakeOver moves what RequestTakeover has asked for into the data folder of a configuration. It
// returns the folder that the data has come from, or "". After a crash the next call goes on. Root
// moves the data with the rights of the user who owns the data folder.
func TakeOver(cfg *config.Config) (from string, _ error) {
	note := filepath.Join(cfg.PersistenceLocation, noteName)
	if !cfg.Persistence || !exists(note) {
		return "", nil
	}
	var err error
	owner, hasOwner := files.OwnerOf(cfg.PersistenceLocation)
	if !hasOwner || os.Geteuid() != 0 || owner.UID == 0 {
		from, err = takeOver(cfg, note, os.Geteuid())
	} else {
		entering := owner.As(func() { from, err = takeOver(cfg, note, owner.UID) })
		err = errors.Join(entering, err)
	}
	if errors.Is(err, disk.ErrInUse) {
		err = fmt.Errorf("%w. Stop the broker from before the set-up", err)
	}
	if err != nil {
		return "", fmt.Errorf("take over the data from before the set-up: %w. To begin without "+
			"that data, remove %s", err, note)
	}
	return from, nil
}

func takeOver(cfg *config.Config, note string, uid int) (from string, _ error) {
	text, err := files.Read(note, files.MaxSecret)
	if err != nil {
		return "", err
	}
	name, user, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	if caller, err := strconv.Atoi(user); err == nil && uid == 0 {
		uid = caller
	}
	if !filepath.IsLocal(name) || filepath.Base(name) != name {
		return "", fmt.Errorf("expected a name such as %s", nameOfPorts(config.DefaultPort))
	}
	dir, err := trialOf(uid, name)
	if err != nil {
		return "", err
	}
	if exists(storeIn(dir)) && !exists(cfg.StorePath()) {
		if err := move(dir, cfg); err != nil {
			return "", err
		}
		from = dir
	}
	return from, files.Remove(note)
}

// move copies the keys and the operators first, and removes them last, so that the store is never
// without them. The set-up in the console has written the operators already.
func move(dir string, to *config.Config) error {
	from := config.Default()
	from.PersistByDefault(dir)
	beside := map[string]string{
		from.FlowKey(): to.FlowKey(), from.AccountsFile(): to.AccountsFile(),
	}
	err := disk.Move(from.StorePath(), to.StorePath(), func() error {
		for source, target := range beside {
			if err := CopyIfAbsent(source, target); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for source := range beside {
		err = errors.Join(err, files.Remove(source))
	}
	_ = os.Remove(dir) // It stays if it has other files.
	return err
}

// CopyIfAbsent copies a small file with secrets, if it exists and the target does not.
func CopyIfAbsent(source, target string) error {
	text, err := files.Read(source, files.MaxText)
	if errors.Is(err, fs.ErrNotExist) || exists(target) {
		return nil
	}
	if err != nil {
		return err
	}
	return files.Replace(target, text)
}
