package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
)

// A TargetError is the error of a connector's server or driver, in their own words.
type TargetError struct{ error }

// CreateTable runs a CREATE TABLE statement through a saved connector, which has a qualified name.
// It reaches only the hosts that an action with this connector would reach.
func (s *trials) CreateTable(ctx context.Context, connector, statement string) error {
	tenant := ownerOf(connector)
	if tenant != "" && len(statement) > tenantDefinition {
		return Mistake{fmt.Errorf("statement: expected at most %d bytes", tenantDefinition)}
	}
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return err
	}
	defer release()
	from, closeConnector, err := s.openConnector(connector)
	if err != nil {
		return err
	}
	defer closeConnector()
	database, ok := from.Connectors[shortName(connector)].(sink.TableCreator)
	if !ok {
		return Mistake{errors.New("expected a connector of the type sql")}
	}
	switch err := database.CreateTable(ctx, statement); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return Mistake{fmt.Errorf("the server did not respond within %v", testTimeout)}
	default:
		return Mistake{TargetError{from.tell(err)}}
	}
}

// openConnector returns a source that has a saved connector. The caller calls done afterwards.
func (s *trials) openConnector(name string) (_ *source, done func(), _ error) {
	now, tenant := s.current.Load(), ownerOf(name)
	if tenant == "" && now.file.Connectors[name] != nil {
		return now.file, func() {}, nil
	}
	if slices.Contains(now.managed.locked(), name) {
		return nil, nil, Mistake{errors.New("the connector cannot be decrypted: save it again")}
	}
	keys, found := now.managed.Connectors[name]
	if !found {
		return nil, nil, ErrUnknown
	}
	empty := &source{File: new(flowfile.File), tenant: tenant}
	tables := Keys{"connector": Keys{shortName(name): flattened(keys)}}
	from, err := empty.extend(tables, now.hosts.of(tenant), nil)
	if err != nil {
		return nil, nil, err
	}
	return from, from.Close, nil
}
