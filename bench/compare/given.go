package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// sameFile describes the configuration of a broker that gets mosquitto.conf.
const sameFile = "the same file as Unio's, without the options that only Unio has"

// givenPeers returns the brokers of the flags -broker, with the configurations of the flags
// -config.
func givenPeers(brokers, configs []string) ([]*peer, error) {
	files := map[string]string{}
	for _, c := range configs {
		name, file, _ := strings.Cut(c, "=")
		if file == "" || files[name] != "" {
			return nil, fmt.Errorf("-config %q: expected NAME=FILE, once for each broker", c)
		}
		files[name] = file
	}
	var all []*peer
	for _, b := range brokers {
		title, command, _ := strings.Cut(b, "=")
		name, version, _ := strings.Cut(strings.TrimSpace(title), " ")
		if name == "" || strings.TrimSpace(command) == "" {
			return nil, fmt.Errorf("-broker %q: expected NAME VERSION=COMMAND, such as "+
				"'mosquitto 2.1.2=mosquitto -c {{.Config}}'", b)
		}
		if strings.ContainsAny(title, "/|,<") {
			return nil, fmt.Errorf("-broker %q: expected a name and version without / | , <", title)
		}
		if name == "unio" || slices.ContainsFunc(all, isNamed(name)) {
			return nil, fmt.Errorf("-broker %s: the name is taken; choose another one", name)
		}
		p, err := givenPeer(command, files[name])
		if err != nil {
			return nil, fmt.Errorf("-broker %s: %w", name, err)
		}
		p.name, p.version = name, strings.TrimSpace(version)
		all = append(all, p)
		delete(files, name)
	}
	for name := range files {
		return nil, fmt.Errorf("-config %s: no -broker has this name", name)
	}
	return all, nil
}

func isNamed(name string) func(*peer) bool {
	return func(p *peer) bool { return p.name == name }
}

// givenPeer returns a broker that a command line starts. If file is empty, the broker's
// configuration is mosquitto.conf.
func givenPeer(command, file string) (*peer, error) {
	config, setup, err := givenConfig(command, file)
	if err != nil {
		return nil, err
	}
	if err := checkTemplates(command, config); err != nil {
		return nil, err
	}
	program, arguments, _ := strings.Cut(strings.TrimSpace(command), " ")
	if program, err = exec.LookPath(program); err != nil {
		return nil, err
	}
	if program, err = filepath.Abs(program); err != nil {
		return nil, err
	}
	return &peer{
		setup: setup, binary: program, can: featuresOf(command + config),
		prepare: func(context.Context, *lab, *peer) error { return nil },
		command: func(p *peer, at *placeholders) ([]string, []string, error) {
			line, err := expand("the command", arguments, at)
			if err != nil {
				return nil, nil, err
			}
			return append([]string{p.binary}, strings.Fields(line)...), nil, writeConfig(config, at)
		},
	}, nil
}

// givenConfig returns the template of a broker's configuration, and its description for the pages.
func givenConfig(command, file string) (config, setup string, err error) {
	if file == "" && strings.Contains(command, ".Config") {
		return mosquittoConf, sameFile, nil
	}
	if file == "" {
		return "", "its command line only", nil
	}
	if !strings.Contains(command, ".Config") {
		return "", "", errors.New("it has a -config, so its command needs {{.Config}}")
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", "", fmt.Errorf("-config: %w", err)
	}
	config = strings.TrimPrefix(string(text), "\ufeff")
	config = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(config)
	comment, isComment := strings.CutPrefix(firstLine(config), "#")
	if !isComment {
		comment = filepath.Base(file)
	}
	return config, withoutPaths(strings.TrimSpace(comment)), nil
}

// checkTemplates finds the mistakes in a broker's templates before the measurements begin.
func checkTemplates(command, config string) error {
	everything := placeholders{TLS: true, WebSocket: true, Persistence: true, Passwords: true}
	for _, at := range []*placeholders{{}, &everything} {
		if _, err := expand("the command", command, at); err != nil {
			return err
		}
		if _, err := expand("-config", config, at); err != nil {
			return err
		}
	}
	if !strings.Contains(command+config, ".Port") {
		return errors.New("it would not learn its port: expected {{.Port}} in the command or in " +
			"the file of -config, or {{.Config}} for a broker that reads mosquitto.conf")
	}
	return nil
}
