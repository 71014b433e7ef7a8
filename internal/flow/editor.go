package flow

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/state"
)

// editor checks and saves the changes that operators make through the API.
type editor struct {
	*environment
	executor *executor
	compiler *compiler

	document *state.Document
	codec    codec
	secrets  *secrets
	// A change for a tenant takes tenantChanges, then tenantEdit, and then Flows.mu.
	tenantChanges fairpool.Slots // Each tenant has one slot, for compiling and saving its flows.
	tenantEdit    fairpool.Slots // All tenants share one slot, for changing the Document.
}

func (s *editor) recall() (*managed, error) {
	text, err := s.document.Read()
	if err != nil {
		return nil, err
	}
	return s.codec.Decode(text)
}

// edit changes the Document, and puts it in force.
func (s *editor) edit(change func(m *managed, file *source) error) error {
	return state.Edit(s.document, &s.codec, func(m *managed) error {
		return change(m, s.current.Load().base)
	})
}

// SetFlow adds a flow, or replaces it. Messages that wait for an action stay if it keeps its name.
func (s *editor) SetFlow(name string, d Definition) error {
	d.ByAdmin = d.ByAdmin && !OfTenant(name) && d.User == ""
	err := s.set(name, d, func(m *managed, file *source, t *broker.Tenant) error {
		if _, isRule := m.TopicRules[name]; isRule {
			return errIsTopicRule
		}
		m.noteWatching(name)
		m.Flows[name] = d
		_, err := s.checkSaved(m, name, file, t)
		return err
	})
	if err != nil {
		return err
	}
	return s.current.Load().checkRuns(name)
}

// checkRuns returns an error if a flow that was just saved is not running. While it was being
// stored, a reload may have removed what it needs.
func (now *inForce) checkRuns(name string) error {
	f := now.flows[name]
	if f != nil && f.problem != nil {
		return Mistake{fmt.Errorf("the flow is saved, but is not running: %w", f.problem)}
	}
	return nil
}

// checkSaved compiles a flow that was put into m, and checks the rights of its user. It returns the
// flow's statement. t is the flow's tenant, or nil.
func (s *editor) checkSaved(
	m *managed, name string, file *source, t *broker.Tenant,
) (*lang.Statement, error) {
	if err := m.checkKeys(name); err != nil { // nobody could check its actions
		return nil, Mistake{err}
	}
	from, release, err := s.compiler.borrow(m, name, file, s.current.Load().bounds.compiled())
	if err != nil {
		return nil, err
	}
	defer release()
	f := s.executor.newWithoutActions(name, from, new(m.Flows[name]))
	if t != nil {
		f.loginAt(t)
	}
	if err := f.checkUser(); err != nil {
		return nil, Mistake{err}
	}
	if err := f.checkMetrics(); err != nil {
		return nil, Mistake{err}
	}
	return f.Statement, nil
}

// DeleteFlow removes a flow, with the messages that wait for it and its dead letters. If the flow
// is that of a topic rule, the rule goes too.
func (s *editor) DeleteFlow(name string) error {
	return s.editOf(name, func(m *managed, file *source) error { return m.deleteFlow(name, file) })
}

func (m *managed) deleteFlow(name string, file *source) error {
	if file.Flows[name] == nil {
		delete(m.Paused, name)
		m.forgetCrashes(actionCrashKey(name, ""))
	}
	for id := range m.TopicRules[name].Connectors {
		delete(m.Crashes, connectorCrashKey(Qualified(ownerOf(name), id)))
	}
	delete(m.TopicRules, name)
	delete(m.Watched, name)
	return state.Remove(m.Flows, name, file.Flows[name] != nil)
}

// SetPaused makes a flow queue its messages instead of sending them, or ends that. Its end also
// resumes the actions that have paused after crashes.
func (s *editor) SetPaused(name string, paused bool) error {
	return s.editOf(name, func(m *managed, file *source) error {
		if _, known := m.Flows[name]; !known && file.Flows[name] == nil {
			return ErrUnknown
		}
		if paused {
			m.Paused[name] = true
			return nil
		}
		delete(m.Paused, name)
		m.resumeCrashed(s.current.Load().flows[name])
		return nil
	})
}

// SetConnector adds a connector, or replaces all its keys.
func (s *editor) SetConnector(name string, keys Keys) error {
	return s.SetConnectorAs(false, name, keys)
}

// SetConnectorAs is SetConnector for a caller who may be an admin of the broker. Anybody else ends
// Definition.ByAdmin for the flows that use the connector.
func (s *editor) SetConnectorAs(isAdmin bool, name string, keys Keys) error {
	key, err := s.secrets.keys.Key(context.Background())
	if errors.Is(err, files.ErrTooFew) || err != nil && ownerOf(name) != "" {
		return err
	} else if err != nil {
		return Mistake{err} // so that the operator reads what to do
	}
	return s.set(name, keys, func(m *managed, file *source, _ *broker.Tenant) error {
		if file.Types[name] != "" {
			return ErrInFile
		}
		alone, err := file.extend(Keys{"connector": Keys{shortName(name): flattened(keys)}},
			sink.Reach{Confined: true}, nil)
		if err != nil {
			return err
		}
		alone.Close()
		m.Connectors[name] = keys
		delete(m.Sealed, name)
		for _, user := range m.users(name) {
			_, release, err := s.compiler.borrow(m, user, file, 0)
			if err != nil {
				return Mistake{fmt.Errorf("the flow %s: %w", shortName(user), err)}
			}
			release()
			m.noteWatching(user)
			d := m.Flows[user]
			d.ByAdmin = d.ByAdmin && isAdmin
			m.Flows[user] = d
		}
		return m.seal(key)
	})
}

// DeleteConnector removes a connector that no flow uses.
func (s *editor) DeleteConnector(name string) error {
	return s.editOf(name, func(m *managed, file *source) error {
		if users := m.users(name); len(users) > 0 {
			for i := range users {
				users[i] = shortName(users[i])
			}
			return Mistake{errors.New("these flows use it: " + strings.Join(users, ", "))}
		}
		delete(m.Crashes, connectorCrashKey(name))
		if _, there := m.Sealed[name]; there {
			delete(m.Sealed, name)
			delete(m.Connectors, name)
			return nil
		}
		return state.Remove(m.Connectors, name, file.Types[name] != "")
	})
}
