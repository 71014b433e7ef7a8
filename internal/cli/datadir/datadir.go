// Package datadir finds the folder in which the command stores data if the configuration names
// none. Each configuration has one of its own below the platform's folder for state, so it does not
// depend on the working directory. The package also finds what earlier starts have left in such
// folders, and moves that into a broker that has been set up.
package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store/disk"
)

// Variable names the default folder of every configuration, also under the name mosquitto. The
// container image sets it to its volume.
const Variable = "UNIO_DEFAULT_DATA"

// A Default is the default folder of one configuration.
type Default struct {
	// Path is absolute. It is empty if Err says why there is no such folder.
	Path string
	// Err says why the broker cannot write there, or is nil.
	Err error
}

// Applies reports whether a configuration without a persistence line stores its data. Test scripts
// that start mosquitto expect an empty broker each time.
func Applies(cfg *config.Config) bool { return !cfg.AsMosquitto || os.Getenv(Variable) != "" }

// Of returns the default folder of a configuration, which has the ports of -p already. It creates
// nothing. Root prefers a folder that a start by the broker's user has left to a new one.
func Of(cfg *config.Config) Default {
	if dir := os.Getenv(Variable); dir != "" {
		path, err := filepath.Abs(dir)
		return Default{Path: path, Err: err}
	}
	name := nameOf(cfg)
	parent, err := parentOf(os.Geteuid())
	if err != nil {
		return Default{Err: err}
	}
	own := filepath.Join(parent, name)
	if os.Geteuid() != 0 || exists(own) {
		return Default{Path: own}
	}
	for _, parent := range parents(cfg) {
		if path := filepath.Join(parent, name); wouldRunAsOwner(cfg, path) {
			return Default{Path: path}
		}
	}
	return Default{Path: own}
}

// wouldRunAsOwner reports whether a folder exists, and a broker that root starts with it would
// become its owner.
func wouldRunAsOwner(cfg *config.Config, path string) bool {
	owner, ok := files.OwnerOf(path)
	if !ok {
		return false
	}
	with := *cfg
	with.PersistByDefault(path)
	user, _ := account.Of(&with) // The start reports an error.
	return user != nil && user.UID == owner.UID
}

// nameOf returns the name of a configuration's folder, such as port-1883 or unio.conf-5d41402abc4b.
func nameOf(cfg *config.Config) string {
	var ports []uint16
	for _, l := range cfg.Listeners {
		ports = append(ports, l.Port)
	}
	// The name of a pipe, such as /dev/stdin, does not tell one configuration from another.
	info, err := os.Stat(cfg.File())
	if err != nil || !info.Mode().IsRegular() || strings.HasPrefix(cfg.File(), "/dev/") {
		return nameOfPorts(ports...)
	}
	name := nameOfFile(cfg.File())
	byPorts := nameOfPorts(ports...)
	if cfg.LocalOnly && byPorts != nameOfPorts(config.DefaultPort) {
		name += "-" + byPorts
	}
	return name
}

// nameOfFile follows no links, because tools that deploy a file point them elsewhere each time.
func nameOfFile(file string) string {
	path, err := filepath.Abs(file)
	if err != nil {
		path = file
	}
	if runtime.GOOS == "windows" {
		path = strings.ToLower(path)
	}
	sum := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%.20s-%x", filepath.Base(path), sum[:6])
}

const portsPrefix = "port"

func nameOfPorts(ports ...uint16) string {
	words := []string{portsPrefix}
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		words = append(words, strconv.Itoa(int(port)))
	}
	return strings.Join(words, "-")
}

// Create makes the folder for the user that the broker will be, who is nil for that of the process.
// It returns an error if that user cannot write the store there.
func Create(cfg *config.Config, user *account.Account) error {
	dir := cfg.PersistenceLocation
	if !MayHaveStore(cfg) { // A new store that is full from the start would serve nobody.
		if err := disk.CheckSpace(dir, 0, uint64(cfg.PersistenceReserve)); err != nil {
			return err
		}
	}
	if user == nil {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return checkWritable(cfg)
	}
	if err := createShared(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := files.GiveFolder(dir, user.Owner()); err != nil {
		return err
	}
	var unwritable error
	// The start gives the store to the user, so only the folder above it counts.
	err := user.Owner().As(func() { unwritable = probe(dir) })
	return errors.Join(err, unwritable)
}

// MayHaveStore reports whether the folder of a configuration has a store, or cannot be looked into.
func MayHaveStore(cfg *config.Config) bool {
	_, err := os.Lstat(cfg.StorePath())
	return err == nil || errors.Is(err, fs.ErrPermission) && exists(cfg.PersistenceLocation)
}

// createShared makes a folder, and those above it, so that every user may pass through them.
func createShared(dir string) error {
	const mode = 0o755
	if !exists(dir) && filepath.Dir(dir) != dir {
		if err := createShared(filepath.Dir(dir)); err != nil {
			return err
		}
		if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	} else if dir != systemParent() {
		return nil
	}
	return files.SetMode(dir, mode) // The umask, or a command of root, may have closed it.
}

func checkWritable(cfg *config.Config) error {
	// A broker may have the store open, so nothing is created in it.
	if exists(cfg.StorePath()) {
		if err := files.MayCreate(filepath.Join(cfg.StorePath(), "new")); err != nil {
			return err
		}
	}
	return probe(cfg.PersistenceLocation)
}

// probe returns an error if this thread cannot create files in a folder. It has to try, because
// access(2) would answer for root.
func probe(dir string) error {
	f, err := os.CreateTemp(dir, ".probe")
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: "create files in", Path: dir, Err: cause.Err}
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
