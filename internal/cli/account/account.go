// Package account finds the user that the broker runs as after root has started it. The option user
// names that user, or the environment variables PUID and PGID do. Otherwise it is the user who owns
// the configuration and the store.
package account

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// Account is the user to change to.
type Account struct {
	Name     string // for messages
	UID, GID int
	Groups   []int
}

// Owner returns the user as an owner of files.
func (a *Account) Owner() files.Owner {
	return files.Owner{UID: a.UID, GID: a.GID, Groups: a.Groups}
}

// ServiceUser is the user that Unio's package makes for the broker.
const ServiceUser = "unio"

// The users that the broker becomes if root starts it and the configuration names no user. It
// becomes UsualUser, or FallbackUser if the system has no UsualUser.
const (
	UsualUser    = "mosquitto"
	FallbackUser = "nobody"
)

// Of returns the user that the process must change to. It returns nil if the process keeps its
// user: because it does not run as root, because the configuration says "user root", or because
// nobody has asked for a user and the user namespace does not map the default one.
func Of(cfg *config.Config) (*Account, error) { return of(cfg, commonOwner(cfg)) }

// AsMosquitto is Of by Mosquitto's rules, for which it does not matter who owns the files.
func AsMosquitto(cfg *config.Config) (*Account, error) { return of(cfg, 0) }

// of is Of. owner is the id of the user to prefer to the default one, or 0 for none.
func of(cfg *config.Config, owner int) (*Account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	at, puid, pgid := cfg.Origin("user", -1), os.Getenv("PUID"), os.Getenv("PGID")
	isNamed := at != config.Origin{} || cfg.User != UsualUser || puid != ""
	if !isNamed && owner != 0 {
		return ofOwner(owner, pgid)
	}
	account, err := named(cfg.User, puid, pgid)
	if err != nil {
		return nil, config.Errors{{File: at.String(), Option: "user", Msg: err.Error()}}
	}
	if !isNamed && pgid == "" && unmapped(account.UID) {
		return nil, nil
	}
	return account, nil
}

// OfFolder returns the user for whom root sets up a broker in a folder: that of PUID, or the
// folder's owner. It returns nil if that is root.
func OfFolder(dir string) (*Account, error) {
	puid, pgid := os.Getenv("PUID"), os.Getenv("PGID")
	if puid == "" {
		owner, _ := files.OwnerOf(dir) // It is root after an error.
		if owner.UID == 0 {
			return nil, nil
		}
		return ofOwner(owner.UID, pgid)
	}
	account, err := named("", puid, pgid)
	if err != nil || account.UID == 0 {
		return nil, err
	}
	return account, nil
}

// commonOwner returns the id of the user who owns both the store and the file that configures it.
// It returns root's if there is no such user. Until the first start, Mosquitto's database or the
// nearest folder stands for the store.
func commonOwner(cfg *config.Config) int {
	configurer, ok := files.OwnerOf(cmp.Or(cfg.Origin("persistence", -1).File, cfg.File()))
	if !ok || !cfg.Persistence {
		return 0
	}
	keeper, exists := files.OwnerOf(cfg.StorePath())
	for path := cfg.MosquittoDB(); !exists; path = filepath.Dir(path) {
		keeper, exists = files.OwnerOf(path)
		if path == filepath.Dir(path) {
			break
		}
	}
	if keeper.UID != configurer.UID {
		return 0
	}
	return keeper.UID
}

// ofOwner returns the user who owns a file. pgid may name another group.
func ofOwner(uid int, pgid string) (*Account, error) {
	account, err := named("", strconv.Itoa(uid), pgid)
	if err != nil {
		return nil, err
	}
	if known, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		account.Name = known.Username
	}
	return account, nil
}

// unmapped reports whether the process's user namespace is known to lack a user id. The initial
// namespace has all of them: see user_namespaces(7).
func unmapped(uid int) bool {
	text, err := files.Read("/proc/self/uid_map", files.MaxSecret)
	if err != nil || len(text) == 0 {
		return false
	}
	for line := range strings.Lines(string(text)) {
		var first, outside, count int64
		_, err := fmt.Sscan(line, &first, &outside, &count)
		if err != nil || first <= int64(uid) && int64(uid) < first+count {
			return false
		}
	}
	return true
}

// named returns the user that the configuration or the environment names. The environment overrides
// the configuration: it is meant for containers.
func named(name, puid, pgid string) (*Account, error) {
	uid, err := envNumber("PUID", puid)
	if err != nil {
		return nil, err
	}
	gid, err := envNumber("PGID", pgid)
	if err != nil {
		return nil, err
	}
	account := &Account{UID: uid, GID: gid}
	switch {
	case puid == "" && pgid == "" && name == "root":
		return nil, nil
	case puid == "":
		account, err = ofName(name)
	case pgid == "":
		account, err = ofNumber(uid)
	}
	if err != nil {
		return nil, err
	}
	if puid != "" {
		account.Name = "user id " + puid
	}
	if pgid != "" {
		account.GID, account.Groups = gid, []int{gid}
	}
	return account, nil
}

// envNumber returns the number in an environment variable, or 0 if the variable is empty.
func envNumber(variable, text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("expected a number in the environment variable %s, not "+
			"%q", variable, text)
	}
	return int(n), nil
}

// ofName returns the user of this system with a name.
func ofName(name string) (*Account, error) {
	u, err := user.Lookup(name)
	var unknown user.UnknownUserError
	if errors.As(err, &unknown) && name == UsualUser {
		u, err = user.Lookup(FallbackUser)
	}
	if err != nil {
		return nil, fmt.Errorf("expected a user of this system, not %q: %w", name, err)
	}
	return ofUser(u)
}

// ofNumber returns the user with a number. If this system does not know the number, the user gets
// the group of the same number, as is usual. It needs some group: a process that is no longer root
// must not stay in the groups of root.
func ofNumber(uid int) (*Account, error) {
	u, err := user.LookupId(strconv.Itoa(uid))
	if _, unknown := errors.AsType[user.UnknownUserIdError](err); unknown {
		return &Account{UID: uid, GID: uid, Groups: []int{uid}}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find the groups of PUID %d: %w; or set PGID as well", uid, err)
	}
	return ofUser(u)
}

// ofUser returns a user of this system with its groups.
func ofUser(u *user.User) (*Account, error) {
	account := &Account{Name: u.Username}
	var err error
	if account.UID, err = strconv.Atoi(u.Uid); err != nil {
		return nil, err
	}
	if account.GID, err = strconv.Atoi(u.Gid); err != nil {
		return nil, err
	}
	groups, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("find the groups of %s: %w", u.Username, err)
	}
	for _, text := range groups {
		group, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		account.Groups = append(account.Groups, group)
	}
	return account, nil
}
