package cli

import (
	"errors"
	"os"
)

// reload reads the configuration and all files that it names again, and then uses them. If anything
// is wrong, the whole old configuration stays in force, and reload logs and returns the mistakes.
func (p *process) reload() error {
	p.log.Info("Reloading config.")
	err := p.tryReload()
	if err != nil {
		p.server.ReloadRefused()
		logError(p.log.Logger, err)
		p.log.Error("The configuration was not reloaded: the previous one stays active.")
	}
	return err
}

func (p *process) tryReload() error {
	cfg, err := configure(p.flags)
	if err != nil {
		return err
	}
	to, err := p.log.Open(cfg.Log)
	if err != nil {
		return err
	}
	if err := p.server.Reload(cfg); err != nil {
		return errors.Join(err, to.Close())
	}
	return p.log.Use(to)
}

// rotate opens the log files again, after another program has renamed them.
func (p *process) rotate() {
	if err := p.log.Reopen(); err != nil {
		p.log.Error("Rotate the log: " + err.Error())
	}
	if err := p.server.ReopenAudit(); err != nil {
		p.log.Error("Rotate the log: " + err.Error())
	}
}

// save forces everything that is stored to the disk. SIGUSR1 asks for it.
func (p *process) save() {
	switch path, err := p.server.Save(); {
	case err != nil:
		p.log.Error("Save: " + err.Error())
	case path == "":
		p.log.Info("There is nothing to save: persistence is off.")
	default:
		p.log.Info("All stored data was synced to disk: " + path)
	}
}

// printTree prints the subscriptions to standard output, as Mosquitto does.
func (p *process) printTree() {
	if err := p.server.PrintSubscriptions(os.Stdout); err != nil {
		p.log.Warn("Print the subscriptions: " + err.Error())
	}
}
