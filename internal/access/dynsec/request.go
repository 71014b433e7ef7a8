package dynsec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// answer is the answer to one command.
type answer struct {
	Command     string  `json:"command"`
	Error       string  `json:"error,omitempty"`
	Data        any     `json:"data,omitempty"`
	Correlation *string `json:"correlationData,omitempty"`
	changed     bool
}

// responses are the answers to one request.
type responses struct {
	Responses []answer `json:"responses"`
}

// The texts for an unknown command and for an internal error.
const (
	noCommand     = "Unknown command"
	internalError = "Internal error" // the log has the details
)

// A command is a command that a request may contain.
type command struct {
	name string
	// run executes the command and returns the data for the answer. fail is the text of an error.
	// The caller holds s.mu.
	run  func(*request, *value) (data any, fail string)
	kind commandKind
}

type commandKind uint8

const (
	writes         commandKind = iota // changes the content
	writesPassword                    // changes the content, and may contain a password
	reads                             // changes nothing
	readsClients                      // changes nothing, and needs the list of connected clients
)

// commands are all commands.
var commands = []command{
	{"setDefaultACLAccess", (*request).setDefaultACLAccess, writes},
	{"getDefaultACLAccess", (*request).getDefaultACLAccess, reads},
	{"getDetails", (*request).getDetails, reads},

	{"createClient", (*request).createClient, writesPassword},
	{"deleteClient", (*request).deleteClient, writes},
	{"getClient", (*request).getClient, readsClients},
	{"listClients", (*request).listClients, readsClients},
	{"modifyClient", (*request).modifyClient, writesPassword},
	{"setClientPassword", (*request).setClientPassword, writesPassword},
	{"setClientId", (*request).setClientID, writes},
	{"addClientRole", (*request).addClientRole, writes},
	{"removeClientRole", (*request).removeClientRole, writes},
	{"enableClient", (*request).enableClient, writes},
	{"disableClient", (*request).disableClient, writes},

	{"createGroup", (*request).createGroup, writes},
	{"deleteGroup", (*request).deleteGroup, writes},
	{"getGroup", (*request).getGroup, reads},
	{"listGroups", (*request).listGroups, reads},
	{"modifyGroup", (*request).modifyGroup, writes},
	{"addGroupClient", (*request).addGroupClient, writes},
	{"removeGroupClient", (*request).removeGroupClient, writes},
	{"addGroupRole", (*request).addGroupRole, writes},
	{"removeGroupRole", (*request).removeGroupRole, writes},
	{"setAnonymousGroup", (*request).setAnonymousGroup, writes},
	{"getAnonymousGroup", (*request).getAnonymousGroup, reads},

	{"createRole", (*request).createRole, writes},
	{"deleteRole", (*request).deleteRole, writes},
	{"getRole", (*request).getRole, reads},
	{"listRoles", (*request).listRoles, reads},
	{"modifyRole", (*request).modifyRole, writes},
	{"addRoleACL", (*request).addRoleACL, writes},
	{"removeRoleACL", (*request).removeRoleACL, writes},
}

func (c *command) changes() bool { return c.kind == writes || c.kind == writesPassword }

// findCommand returns the command with this name. Case is ignored, as in Mosquitto.
func findCommand(name string) *command {
	for i := range commands {
		if strings.EqualFold(commands[i].name, name) {
			return &commands[i]
		}
	}
	return nil
}

// A request is one message with commands.
type request struct {
	*Security
	client  *broker.Client
	answers responses
	changed bool

	// The clients to disconnect: the user names, and whether clients without a user name are
	// included.
	kicked    map[string]bool
	anonymous bool
	deleted   []string // These usernames no longer exist.

	connected map[string][]addressJSON // the connections of each user name

	// old says that the request was executed before, and foreign that another machine got it
	old, foreign bool

	commands []*value          // It is set while the request waits.
	hashes   map[*value]hashed // the hashes of the passwords in the commands
}

// Handle handles a request and returns the answer. The caller calls then after it has sent the
// answer, unless then is nil. That function disconnects the clients whose rights have changed. If
// the client that sent the request is one of them, the function returns an error, and the caller
// disconnects the client. Handle may wait for the hashes of passwords, for another request, and for
// the disk.
func (s *Security) Handle(c *broker.Client, payload []byte) (response []byte, then func() error) {
	r := &request{Security: s, client: c, answers: responses{Responses: []answer{}}}
	commands, fail := readRequest(payload)
	if fail != "" {
		r.reply(noCommand, fail, nil)
		return encode(r.answers, ""), nil
	}
	r.hash(commands)
	if s.isShared() && slices.ContainsFunc(commands, changes) {
		return r.share(commands)
	}
	r.commands = commands
	s.waitingMu.Lock()
	s.waiting = append(s.waiting, r)
	s.waitingMu.Unlock()
	s.handleWaiting()
	return encode(r.answers, ""), r.disconnect
}

// readRequest returns the commands of a request.
func readRequest(payload []byte) (commands []*value, fail string) {
	tree, err := parse(payload, false)
	if err != nil {
		return nil, "Payload not valid JSON"
	}
	commands, ok := tree.list("commands")
	if !ok {
		return nil, "Invalid/missing commands"
	}
	return commands, ""
}

// reply adds an answer.
func (r *request) reply(name, fail string, correlation *string) *answer {
	r.answers.Responses = append(r.answers.Responses,
		answer{Command: name, Error: fail, Correlation: correlation})
	return &r.answers.Responses[len(r.answers.Responses)-1]
}

// one handles one command. It returns false if the remaining commands must be ignored, as in
// Mosquitto.
func (r *request) one(v *value) bool {
	if v.kind != object {
		r.reply(noCommand, "Command not an object", nil)
		return false
	}
	name, ok := v.str("command")
	if !ok {
		r.reply(noCommand, "Missing command", nil)
		return false
	}
	correlation, ok := v.optional("correlationData")
	if !ok {
		r.reply(name, "Invalid correlationData data type.", nil)
		return false
	}
	cmd := findCommand(name)
	if cmd == nil {
		r.reply(name, noCommand, correlation)
		return true
	}
	before := r.changed
	r.changed = false
	data, fail := r.run(cmd, v)
	if data != nil {
		name = cmd.name
	}
	a := r.reply(name, fail, correlation)
	a.Data, a.changed = data, r.changed
	r.changed = r.changed || before
	return true
}

// run executes a command while holding the lock that it needs.
func (r *request) run(cmd *command, v *value) (data any, fail string) {
	if r.foreign && !cmd.changes() {
		return nil, ""
	}
	if cmd.kind == readsClients && r.connected == nil {
		r.connected = r.connections()
	}
	if cmd.kind == reads || cmd.kind == readsClients {
		r.mu.RLock()
		defer r.mu.RUnlock()
		return cmd.run(r, v)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmd.run(r, v)
}

// handleWaiting executes the requests that wait, and writes the file once for all of them. It
// returns when all earlier requests are done. If the file cannot be written, the changes stay in
// force until the broker ends, and their commands are answered with an error. The next request
// tries to write the file again.
func (s *Security) handleWaiting() {
	s.requests.Lock()
	defer s.requests.Unlock()
	s.waitingMu.Lock()
	batch := s.waiting
	s.waiting = nil
	s.waitingMu.Unlock()
	changed := false
	for _, r := range batch {
		r.runAll(r.commands)
		changed = changed || r.changed
	}
	if changed {
		s.enforce()
	}
	if len(batch) == 0 || !changed && !s.unsaved {
		return
	}
	if err := s.write(); err != nil {
		s.options.Log.Error("Dynamic security: the file could not be written, so the changes " +
			"last only until the broker stops: " + err.Error())
		for _, r := range batch {
			r.failChanges()
		}
	}
}

// runAll executes commands up to one that ends the request.
func (r *request) runAll(commands []*value) {
	for _, v := range commands {
		if !r.one(v) {
			break
		}
	}
}

// failChanges turns the answers to the commands that have changed something into errors.
func (r *request) failChanges() {
	for i := range r.answers.Responses {
		if a := &r.answers.Responses[i]; a.changed {
			a.Error, a.Data = internalError, nil
		}
	}
}

// enforce puts the rules of the present content in force.
func (s *Security) enforce() {
	s.mu.Lock()
	s.rules.Store(s.compile())
	s.mu.Unlock()
	if s.options.Changed != nil {
		s.options.Changed()
	}
}

// touch records that the content has changed. The caller holds r.mu.
func (r *request) touch() {
	r.changed = true
	r.content.changeIndex++
}

// kick marks all connections of a client for disconnection.
func (r *request) kick(username string) {
	if r.kicked == nil {
		r.kicked = map[string]bool{}
	}
	r.kicked[username] = true
}

func (r *request) kickGroup(g *group) {
	if g == r.content.anonymous {
		r.anonymous = true
	}
	for username := range g.clients {
		r.kick(username)
	}
}

func (r *request) kickRole(role *role) {
	for c := range role.clients {
		r.kick(c.username)
	}
	for g := range role.groups {
		r.kickGroup(g)
	}
}

// disconnect closes the connections of all marked clients. It does not close the connection of the
// client that sent the request, but returns an error for it.
func (r *request) disconnect() error {
	if r.kicked == nil && !r.anonymous || r.options.Clients == nil {
		return nil
	}
	var own error
	for _, c := range r.options.Clients() {
		switch {
		case c.HasUsername && !r.kicked[c.Username], !c.HasUsername && !r.anonymous:
		case c == r.client:
			own = mqtt.AdministrativeAction
		default:
			r.options.Disconnect(c, mqtt.AdministrativeAction)
		}
	}
	if len(r.deleted) > 0 && !r.foreign && r.options.Deleted != nil {
		r.options.Deleted(r.client, r.deleted)
	}
	return own
}

// log writes a log line in Mosquitto's format: the name of the command, then pairs of keys and
// values.
func (r *request) log(name string, pairs ...any) {
	if r.old {
		return
	}
	var b strings.Builder
	user := r.client.Username
	if !r.client.HasUsername {
		user = "(null)"
	}
	fmt.Fprintf(&b, "dynsec: %s/%s | %s", r.client.ID, user, name)
	for i := 0; i+1 < len(pairs); i += 2 {
		fmt.Fprintf(&b, " | %s=%v", pairs[i], pairs[i+1])
	}
	r.options.Log.Info(b.String())
}
