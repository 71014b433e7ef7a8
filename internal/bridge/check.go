package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/psk"
)

// check finds proxies and cipher suites that no bridge can use, and topic lines that it cannot tell
// apart. It reads no certificates: a bridge reads them for each connection.
func check(cfg *config.Config) (warnings []config.Warning, err error) {
	var mistakes config.Errors
	for i := range cfg.Bridges {
		if text := whyAmbiguous(cfg.Bridges[i].Topics); text != "" {
			at := cfg.BridgeOrigin("topic", i)
			warnings = append(warnings,
				config.Warning{File: at.File, Line: at.Line, Option: "topic", Msg: text})
		}
		if _, err := proxyOf(&cfg.Bridges[i]); err != nil {
			at := cfg.BridgeOrigin(proxyOption, i)
			mistakes = mistakes.Add(err, at.File, at.Line, proxyOption)
		}
		found, err := checkSuites(&cfg.Bridges[i].TLS)
		if wrong, ok := errors.AsType[*certs.OptionError](err); ok {
			option := "bridge_" + wrong.Option
			at := cfg.BridgeOrigin(option, i)
			mistakes = mistakes.Add(wrong.Err, at.File, at.Line, option)
		}
		for _, w := range found {
			option := "bridge_" + w.Option
			at := cfg.BridgeOrigin(option, i)
			warnings = append(warnings,
				config.Warning{File: at.File, Line: at.Line, Option: option, Msg: w.Text})
		}
	}
	if len(mistakes) > 0 {
		return nil, mistakes
	}
	return warnings, nil
}

// checkSuites checks the names of cipher suites. The error is a certs.OptionError.
func checkSuites(t *config.BridgeTLS) ([]certs.Warning, error) {
	if t.PSKIdentity == "" {
		_, warnings, err := certs.ClientConfig(context.Background(), certs.ClientOptions{
			Options: certs.Options{Ciphers: t.Ciphers, CiphersTLS13: t.Ciphers13},
		})
		return warnings, err
	}
	known, unknown := psk.ParseSuites(t.Ciphers)
	switch {
	case len(unknown) == 0:
		return nil, nil
	case len(known) == 0:
		return nil, &certs.OptionError{Option: "ciphers", Err: fmt.Errorf(
			"expected suites for pre-shared keys, such as %s, not %s", psk.AllSuites()[0],
			t.Ciphers)}
	}
	return []certs.Warning{{
		Option: "ciphers",
		Text: "not available for pre-shared keys, and left out: " +
			strings.Join(unknown, ", "),
	}}, nil
}
