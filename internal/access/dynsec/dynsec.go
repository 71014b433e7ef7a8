package dynsec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// Topic is the topic for commands.
const Topic = "$CONTROL/dynamic-security/v1"

// Options configures a Security. Only Path is required.
type Options struct {
	Path string // path of the JSON file
	// PasswordInitFile is a file with the administrator's first password. It is read only when the
	// JSON file is created.
	PasswordInitFile string
	// LookupEnv returns the value of PasswordVariable. It may be nil.
	LookupEnv func(name string) (string, bool)
	// MustExist makes Open fail if the file does not exist. Otherwise Open creates it.
	MustExist bool
	// OnlyReads keeps Open from rewriting a file that has appended changes.
	OnlyReads bool
	Log       *slog.Logger
	// Gate computes hashes. If it is nil, Open creates an auth.Gate.
	Gate Gate

	// Changed is called after each change of the rules. Rules then returns the new ones.
	Changed func()
	// PasswordSet is called when a command gives a client a password. It may be nil, and must not
	// call the Security.
	PasswordSet func(username string)
	// Clients returns the connected clients of the listeners that use this Security. Disconnect
	// disconnects one of them.
	Clients    func() []*broker.Client
	Disconnect func(c *broker.Client, cause error)
	// Deleted, if it is set, is called on the node that has got a request which has deleted some
	// clients, after their connections are closed. It may wait.
	Deleted func(by *broker.Client, usernames []string)

	// Shared has the file if all machines of a cluster share it; nil: they do not. See shared.go.
	Shared files.Shared
}

// A Gate computes hashes for clients. The clients may have to wait for their turn. An *auth.Gate is
// a Gate.
type Gate interface {
	Matches(ctx context.Context, r *auth.Request, h *auth.Hash) (bool, error)
	ReplaceHash(
		ctx context.Context, c *broker.Client, old *auth.Hash, a auth.Algorithm, password []byte,
	) (*auth.Hash, error)
}

// A Security holds the content of one file. Any number of goroutines may use it.
type Security struct {
	options Options
	made    []string // the files that Open created
	rules   atomic.Pointer[acl.Rules]
	decoy   auth.Decoy // for the passwords of unknown clients

	waitingMu sync.Mutex
	waiting   []*request // They are handled by whoever gets the lock requests next.

	// requests is held by a goroutine that changes the content, from the first change until the
	// file is written.
	requests sync.Mutex
	written  []byte // what was last read from the file or written to it; guarded by requests
	unsaved  bool   // the content differs from the file; guarded by requests
	// unwritable is the error of the last attempt to write the file, or nil.
	unwritable atomic.Pointer[error]

	mu      sync.RWMutex // guards the fields below; never held during I/O
	content *content
	lastID  uint32
	unknown *acl.Rule // the only rule for clients that are not in the file
	barred  *acl.Rule // the additional rule for clients that may not log in
	control *acl.Rule // the last rule for all other clients
}

// Open reads the file, or creates it. The error is a mistake.Errors.
func Open(o Options) (*Security, []mistake.Warning, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Gate == nil {
		o.Gate = auth.NewGate()
	}
	if o.Shared == nil {
		o.Shared = files.Alone{}
	}
	s := &Security{options: o}
	data, shared := o.Shared.Read(o.Path)
	var err error
	if !shared {
		data, err = files.Read(o.Path, files.MaxUsers)
	}
	if errors.Is(err, fs.ErrNotExist) && !o.MustExist {
		data, err = s.create()
	}
	if err != nil {
		return nil, nil, s.mistake(err)
	}
	c, warnings, err := load(o.Path, data)
	if err != nil {
		return nil, nil, err
	}
	s.fixedRules()
	s.use(c)
	s.written = data
	if !o.OnlyReads && !shared {
		s.foldChanges()
	}
	return s, warnings, nil
}

func (s *Security) mistake(err error) error {
	return mistake.Errors{{File: s.options.Path, Msg: "dynamic security: " + err.Error()}}
}

// create creates the first file and returns its content.
func (s *Security) create() ([]byte, error) {
	s.options.Log.Info("Dynamic security: " + s.options.Path + " does not exist, and is being " +
		"created.")
	c, passwords, err := s.options.first()
	if err != nil {
		return nil, err
	}
	if passwords != nil {
		path := s.options.Path + ".pw"
		if err := files.Replace(path, passwords); err != nil {
			return nil, fmt.Errorf("write the first passwords: %w", err)
		}
		s.made = append(s.made, path)
		s.options.Log.Info("Dynamic security: the first passwords are in " + path + ".")
	}
	data := c.file()
	if err := files.Replace(s.options.Path, data); err != nil {
		return nil, fmt.Errorf("write the first file: %w", err)
	}
	s.made = append(s.made, s.options.Path)
	return data, nil
}

// Made returns the paths of the files that Open has created.
func (s *Security) Made() []string { return s.made }

// Rules returns the current rules. Each change creates new ones.
func (s *Security) Rules() *acl.Rules { return s.rules.Load() }

// use replaces the content.
func (s *Security) use(c *content) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content = c
	for _, own := range c.clients {
		if own.hash != nil {
			s.decoy.Like(own.hash)
			break
		}
	}
	for _, r := range c.roles {
		r.rules = s.rulesOf(r)
	}
	s.rules.Store(s.compile())
}

// A Reread is the result of reading the file again. The caller ends it with Use or Discard. Until
// then no request is handled.
type Reread struct {
	security *Security
	content  *content // nil if the file has not changed
	data     []byte
}

// Reread reads the file again. The error is a mistake.Errors. After an error nothing has changed.
func (s *Security) Reread() (*Reread, []mistake.Warning, error) {
	s.requests.Lock()
	if s.isShared() { // the cluster says when the file has changed
		return &Reread{security: s}, nil, nil
	}
	data, err := files.Read(s.options.Path, files.MaxUsers)
	if err != nil {
		s.requests.Unlock()
		return nil, nil, s.mistake(err)
	}
	r := &Reread{security: s, data: data}
	if bytes.Equal(data, s.written) { // the file has not changed; unsaved changes stay in force
		return r, nil, nil
	}
	var warnings []mistake.Warning
	if r.content, warnings, err = load(s.options.Path, data); err != nil {
		s.requests.Unlock()
		return nil, nil, err
	}
	return r, warnings, nil
}

// Use applies the new content. It does not call Options.Changed.
func (r *Reread) Use() {
	defer r.security.requests.Unlock()
	if r.content != nil {
		r.security.use(r.content)
		r.security.noteWritten(r.data)
		r.security.foldChanges()
	}
}

// Discard ends the Reread without a change.
func (r *Reread) Discard() { r.security.requests.Unlock() }

// write writes the whole file. The caller holds s.requests.
func (s *Security) write() error {
	data := s.Text()
	if err := files.Replace(s.options.Path, data); err != nil {
		s.unsaved = true
		s.unwritable.Store(&err)
		return err
	}
	s.noteWritten(data)
	return nil
}

// noteWritten is called when the file has all changes. The caller holds s.requests.
func (s *Security) noteWritten(data []byte) {
	s.written, s.unsaved = data, false
	s.unwritable.Store(nil)
}

// Unwritable returns why the last attempt to write the file has failed, or nil.
func (s *Security) Unwritable() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

// Path returns the path of the file.
func (s *Security) Path() string { return s.options.Path }
