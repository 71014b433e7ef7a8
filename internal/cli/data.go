package cli

import (
	"fmt"
	"path/filepath"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/datadir"
)

// persistByDefault gives a configuration its default folder. Without a usable one the broker runs
// in memory, and has a problem.
func persistByDefault(cfg *config.Config, folder datadir.Default) {
	if !datadir.Applies(cfg) {
		return
	}
	if folder.Err == nil || cfg.PersistenceLocation != "" {
		cfg.PersistByDefault(folder.Path)
	} else if !cfg.HasPersistenceLine() {
		cfg.Problems = append(cfg.Problems, unwritable(folder))
	}
}

func unwritable(folder datadir.Default) string {
	return "the broker runs in memory, and a restart loses all sessions, messages, users and " +
		"bans, because it cannot write to its default folder (" + folder.Err.Error() +
		"): set persistence_location to a folder that it can write to"
}

// configureStart returns the configuration of a start, whose default folder then exists if it is
// used. A reload keeps that folder, although the process may be another user by then.
func configureStart(f *flags) (*config.Config, error) {
	f.folder = nil
	cfg, err := configure(f)
	if err != nil || !cfg.UsesDefaultFolder() {
		return cfg, err
	}
	user, err := accountOf(cfg)
	if err != nil {
		return cfg, nil //nolint:nilerr // The start reports it in the configured log.
	}
	err = datadir.Create(cfg, user)
	if err == nil {
		return cfg, nil
	}
	// In memory, the broker would let in those whom its stored users and bans keep out.
	if datadir.MayHaveStore(cfg) {
		return nil, fmt.Errorf("the broker cannot write its store: %w. Give %s to the broker's "+
			"user, or begin without that data: use --ephemeral, or set persistence_location", err,
			cfg.PersistenceLocation)
	}
	if cfg.Cluster.Name != "" || cfg.Delayed.On {
		return nil, fmt.Errorf("this configuration cannot run in memory: %w. Set "+
			"persistence_location to a folder that the broker can write to", err)
	}
	f.folder.Err = err
	cfg.Persistence, cfg.PersistenceLocation, cfg.DefaultFolder = false, "", ""
	persistByDefault(cfg, *f.folder)
	return cfg, nil
}

// accountOf returns the user that the broker becomes, or nil.
func accountOf(cfg *config.Config) (*account.Account, error) {
	if cfg.AsMosquitto {
		return account.AsMosquitto(cfg)
	}
	return account.Of(cfg)
}

// takeOver moves the data from before the set-up, if that has asked for it.
func (p *process) takeOver() error {
	from, err := datadir.TakeOver(p.cfg)
	if from != "" {
		p.log.Info("The data from before the set-up was moved here from " + from + ".")
	}
	return err
}

// describeData logs where the data is, and how much there is.
func (p *process) describeData() {
	cfg, loaded := p.cfg, p.server.Loaded()
	switch {
	case cfg.Persistence:
		path, _ := filepath.Abs(cfg.StorePath()) // The store has been opened there.
		p.log.Info(fmt.Sprintf("Data is stored in %s. Loaded %s.", path, loaded))
	case datadir.Applies(cfg) && !cfg.HasPersistenceLine():
		p.log.Warn("Data is not stored: " + unwritable(*p.flags.folder) + ".")
	default:
		p.log.Info("Data is kept in memory only, because persistence is off.")
	}
	if loaded == (unio.Loaded{}) {
		p.nameEarlierData()
	}
}

// listEarlier notes the folders of earlier starts, unless the broker is meant to start empty. A
// node of a cluster gets its data from the others.
func (p *process) listEarlier() {
	isForTests := p.flags.isEphemeral || !p.cfg.Persistence && !datadir.Applies(p.cfg)
	if !isForTests && p.cfg.Cluster.Name == "" {
		p.earlier = datadir.ListEarlier(p.cfg)
	}
}

// nameEarlierData logs a default folder that has data, because a start with another file, port or
// user is easily made by mistake.
func (p *process) nameEarlierData() {
	const begin = "This broker starts empty, but an earlier start "
	switch dir, isCertain := p.earlier.WithData(); {
	case dir == "":
	case !isCertain:
		p.log.Info(begin + "as another user may have left data in " + dir + ".")
	case !p.cfg.Persistence:
		p.log.Info(begin + "has left data in " + dir + ".")
	default:
		p.log.Info(begin + "has left data. If that was this broker, use the line: " +
			"persistence_location " + dir)
	}
}
