// Package cluster is the part of a server that makes it a machine of a cluster. It connects what
// its sub-packages do, and lets the machine in when it is new.
package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/wire"
)

// Timeouts are the times of a cluster.
type Timeouts struct {
	Grace     time.Duration // see cluster.Options; the mesh needs less
	Ack       time.Duration // how long a publisher waits for other machines
	Ready     time.Duration // how long clients wait at the start until all is known
	Agree     time.Duration // for files that all machines share
	Ask       time.Duration // how long a machine may take to say something of itself
	Hold      time.Duration // how long requests of operators wait for the start
	Leave     time.Duration // for others to take over the sessions
	JoinRetry time.Duration
	Found     time.Duration // how long a new node listens for a cluster before it begins one
	Watch     time.Duration // between two looks at the other nodes
	Silence   time.Duration // see mesh.Options
	Tick      time.Duration // see replica.Options
	CareEvery int           // see replica.Options
	// ElectionTicks and LeaseTicks are as in replica.Options.
	ElectionTicks, LeaseTicks int
}

// scaled returns the times for a value of cluster_failure_timeout. They are meant for one second.
func (t Timeouts) scaled(failureTimeout time.Duration) Timeouts {
	factor := max(failureTimeout/time.Second, 1)
	t.Grace *= factor
	t.Silence *= factor
	t.ElectionTicks *= int(factor)
	t.LeaseTicks *= int(factor)
	t.Ack = max(t.Ack, 4*failureTimeout) // A publisher must outlast a failover.
	return t
}

// DefaultTimeouts are those of a new Part. Only the tests in the folder integration change them:
// they start whole servers, which do not show their parts.
var DefaultTimeouts = Timeouts{
	Grace: 1500 * time.Millisecond, Ack: 20 * time.Second, Ready: 30 * time.Second,
	Agree: 10 * time.Second, Ask: 2 * time.Second, Leave: 3 * time.Second,
	JoinRetry: time.Second, Found: 2 * time.Second, Watch: 500 * time.Millisecond,
	Hold: 5 * time.Second, Silence: time.Second, ElectionTicks: 10, LeaseTicks: 25,
}

// Part is the part of a server that connects it with the others of its cluster. Without
// cluster_name it does nothing.
type Part struct {
	// Files are those that all machines have in the same version.
	Files *documents.Keeper
	// Timeouts may be changed before Open.
	Timeouts Timeouts
	// Network has the links to the other nodes, and FS the Raft logs. Both may be set before Open.
	// By default they are those of the operating system.
	Network network.Network
	FS      vfs.FS
	// KnownLevel lets a simulation begin below wire.Newest. It may be set before Open.
	KnownLevel int

	log      *slog.Logger
	b        *broker.Broker
	failed   func(error)
	handlers Handlers

	cfg         *config.Config // in force
	stale       string         // See checkAlone.
	id          *identity
	node        *routing.Node
	replica     *replica.Replica
	mesh        *mesh.Mesh
	meshOptions mesh.Options
	store       *disk.Store
	address     string        // of this machine, for others
	front       bool          // this machine gets no data
	replicas    atomic.Int32  // cluster_replicas
	copying     *rate.Limiter // of the bytes of shards that this machine fetches
	copySlots   chan struct{}
	members     atomic.Pointer[[]replica.Member]
	full        *fullness
	trunks      sync.Map     // a *trunk for each way
	zone        atomic.Value // It holds cluster_zone as a string.
	started     atomic.Bool
	enforced    atomic.Pointer[assessment] // It is nil until the start has ended.
	stopping    atomic.Bool
	estranged   sync.Map // IDs of lost members that are in another cluster
	diverged    sync.Map // Its keys are the IDs that replica.Options.Diverged has got.
	copyCheck   copyCheck
	outside     atomic.Pointer[string] // why the machine is in no cluster yet

	removed chan struct{}      // closed when another node has said so
	drainMu sync.Mutex         // guards undrain
	undrain context.CancelFunc // ends Broker.Drain; nil: the machine is not drained
	// hasHandedOver says that Handlers.Drained has returned.
	hasHandedOver atomic.Bool

	// frames of the node for itself: it must not wait for itself. What clients may send before they
	// are answered limits them
	self pipe.Pipe[[]byte]
	stop context.Context
	end  context.CancelFunc
	wg   sync.WaitGroup

	sound context.Context // ends with stop, or by Abort
	abort context.CancelCauseFunc
}

// Handlers are what the cluster calls in the rest of the server.
type Handlers struct {
	// Describe returns what other nodes tell operators about this one.
	Describe func() any
	// Answer gets a connection that Ask of another node has made. The connection is closed when it
	// returns.
	Answer func(net.Conn)
	// TakeKeys answers ShareKeys of another node.
	TakeKeys func(keys []string) []string
	// Drained gives other nodes what only this one has. It may be nil.
	Drained func(context.Context) error
	// Failed is told when the node cannot go on.
	Failed func(error)
}

// New returns the part.
func New(log *slog.Logger, b *broker.Broker, h Handlers) *Part {
	p := &Part{log: log, b: b, handlers: h, failed: h.Failed, Files: documents.New(log)}
	p.Timeouts = DefaultTimeouts
	p.copying, p.copySlots = rate.NewLimiter(rate.Inf, copyBurst), newCopySlots()
	p.full, p.removed = newFullness(), make(chan struct{})
	p.Files.NameOf, p.Files.Level = p.nameOf, p.Level
	p.stop, p.end = context.WithCancel(context.Background())
	p.sound, p.abort = context.WithCancelCause(p.stop)
	return p
}

// Abort says that the server has failed. Start then waits no longer, and returns err.
func (p *Part) Abort(err error) { p.abort(err) }

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	c := &cfg.Cluster
	ready := part.Prepared{Use: func() {
		if p.cfg == nil {
			p.cfg = cfg
		}
		p.Files.Follow(cfg)
		if p.node != nil {
			p.node.SetRetainedCache(c.RetainedCache)
		}
		p.replicas.Store(int32(c.Replicas))
		p.zone.Store(cmp.Or(c.Zone, os.Getenv(zoneVariable)))
		p.copying.SetLimit(cmp.Or(rate.Limit(c.CopyRate), rate.Inf))
	}}
	if p.cfg != nil {
		if c.Name != p.cfg.Cluster.Name {
			ready.Restart = append(ready.Restart, "cluster_name has changed")
		}
		if c.ShareAccess != p.cfg.Cluster.ShareAccess {
			ready.Restart = append(ready.Restart, "cluster_share_access has changed")
		}
		return ready, p.Files.Prepare(cfg)
	}
	at := cfg.Origin("cluster_name", -1)
	if c.Name == "" {
		var err error
		p.stale, err = checkAlone(cfg)
		if err != nil {
			return ready, config.Errors{}.Add(err, at.File, at.Line, "cluster_name")
		}
		ready.Warnings = aboutStale(cfg, p.stale)
		return ready, nil
	}
	if !cfg.Persistence {
		return ready, config.Errors{}.Add(
			errors.New(
				"needs persistence true: cluster nodes store sessions on disk",
			),
			at.File,
			at.Line,
			"cluster_name",
		)
	}
	ready.Warnings, _ = CheckSecret(cfg) // Open returns the error
	ready.Warnings = append(ready.Warnings, checkAdvertised(cfg)...)
	return ready, nil
}

// checkAdvertised warns of a cluster_address that leads nodes on other hosts to themselves.
func checkAdvertised(cfg *config.Config) []config.Warning {
	host, _, err := net.SplitHostPort(cfg.Cluster.Advertised)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return nil
	}
	at := cfg.Origin("cluster_address", -1)
	return []config.Warning{{
		File: at.File, Line: at.Line, Option: "cluster_address",
		Msg: "nodes on other hosts cannot reach this one at " + cfg.Cluster.Advertised + ": name " +
			"this host here, and put the address to listen on into cluster_listener",
	}}
}

// Open opens what the store and the broker need of the cluster. Both results are nil without one.
func (p *Part) Open() (disk.Replicator, broker.Cluster, error) {
	if p.cfg.Cluster.Name == "" {
		return nil, nil, nil
	}
	if err := p.open(); err != nil {
		return nil, nil, fmt.Errorf("cluster %s: %w", p.cfg.Cluster.Name, err)
	}
	return replicator{p.replica, p.Files}, p.node, nil
}

// replicator adds the documents to a backup.
type replicator struct {
	*replica.Replica
	files *documents.Keeper
}

// Attachments implements disk.Attacher.
func (r replicator) Attachments() (map[string][]byte, error) { return r.files.Texts() }

func (p *Part) open() error {
	c := &p.cfg.Cluster
	p.front = !c.Data
	p.Timeouts = p.Timeouts.scaled(c.FailureTimeout)
	if _, err := CheckSecret(p.cfg); err != nil {
		return err
	}
	k, err := openKeys(p.cfg.ClusterSecret(), c.Name, p.log)
	if err != nil {
		return err
	}
	var place string
	place, p.address = places(p.cfg, k != nil)
	l, err := p.Network.Listen(context.Background(), new(net.ListenConfig), "tcp", place)
	if err != nil {
		return fmt.Errorf("cluster_listener: %w", err)
	}
	if k == nil && !c.Insecure && !l.Addr().(*net.TCPAddr).IP.IsLoopback() {
		return errors.Join(
			fmt.Errorf(
				"there is no secret in %s, so other nodes cannot be authenticated: create one "+
					"with unio cluster init, copy it from another node, or set cluster_insecure "+
					"true",
				p.cfg.ClusterSecret(),
			),
			l.Close(),
		)
	}
	if p.id, err = readState(p.cfg); err != nil {
		return errors.Join(err, l.Close())
	}
	if err := p.connect(l, k); err != nil {
		return errors.Join(err, l.Close())
	}
	return nil
}

// places returns where a machine listens to the others, and the address that it tells them. Without
// a secret it speaks only to others on the same machine.
func places(cfg *config.Config, secret bool) (listen, advertised string) {
	c := &cfg.Cluster
	address, port := c.Address, strconv.Itoa(int(cmp.Or(c.Port, config.DefaultClusterPort)))
	local := !secret && !c.Insecure
	if local && address == "" {
		address = "127.0.0.1"
	}
	listen = net.JoinHostPort(address, port)
	if local && c.Advertised == "" {
		return listen, listen
	}
	return listen, Advertised(cfg)
}

// Advertised returns the address under which other machines reach the one with a configuration.
func Advertised(cfg *config.Config) string {
	if cfg.Cluster.Advertised != "" {
		name, _ := os.Hostname()
		return strings.ReplaceAll(cfg.Cluster.Advertised, "%h", name)
	}
	host := cfg.Cluster.Address
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		if name, err := os.Hostname(); err == nil {
			host = name
		}
	}
	port := cmp.Or(cfg.Cluster.Port, config.DefaultClusterPort)
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// connect opens the logs, and begins to speak with other machines.
func (p *Part) connect(l net.Listener, k *keys) error {
	o := mesh.Options{Cluster: p.cfg.Cluster.Name, Listener: l, Handler: p, Log: p.log}
	o.Silence, o.Network = p.Timeouts.Silence, p.Network
	if k != nil {
		o.TLS = k.TLS
	}
	fresh := p.id == nil
	if fresh {
		var err error
		if p.id, err = p.enter(&o); err != nil {
			return err
		}
	}
	ro := replica.Options{
		ID: p.id.Machine, Dir: logsFolder(p.cfg), FS: p.FS, Log: p.log,
		Send:       func(to uint64, frame []byte) { p.mesh.SendLog(to, frame) },
		SendUrgent: func(to uint64, frame []byte) { p.mesh.SendUrgent(to, frame) },
		Fetch:      p.fetch, Changed: p.membersChanged, Document: p.Files.Document,
		Failed: p.failed, Tick: p.Timeouts.Tick, CareEvery: p.Timeouts.CareEvery,
		ElectionTicks: p.Timeouts.ElectionTicks, LeaseTicks: p.Timeouts.LeaseTicks,
		Memory: resources.Memory(p.cfg.MemoryLimit), Linked: p.linked, Frozen: p.halted(),
		Unreachable: func(id uint64) bool { return p.mesh.Unproven(id) },
		KnowsDate:   func() bool { return p.node.Pulse().KnowsDate() },
		Diverged:    func(id uint64) { p.diverged.Store(id, nil) },
		Leaving:     func(shards []byte) { p.b.HandOver(shards, p.stopping.Load()) },
	}
	if p.id.Founder {
		ro.Founders = []replica.Member{p.member(p.id.Machine)}
		ro.Founders[0].Grows = p.id.Grows
	}
	if err := os.MkdirAll(ro.Dir, 0o700); err != nil {
		return err
	}
	kept, err := p.readOwnerless()
	if err != nil {
		return err
	}
	held, err := p.readHeldWills()
	if err != nil {
		return err
	}
	if p.replica, err = replica.Open(ro); err != nil {
		return err
	}
	if fresh { // only now, so that a machine that fails here begins again
		if err := p.id.write(p.cfg.ClusterFolder()); err != nil {
			err = errors.Join(err, p.replica.Close())
			p.replica = nil
			return err
		}
	}
	p.self.Init()
	p.node = routing.New(p.b, routing.Options{
		Mesh: p, Grace: p.Timeouts.Grace, Timeout: p.Timeouts.Ack,
		Kept: kept, Keep: p.keepOwnerless, Superseded: p.replica.Supersede, Serves: p.serves,
		Replicas: p.replica.Shards, Held: held,
		HeldWillsSettled: func() { p.wg.Go(p.forgetHeldWills) },
		SendSoon:         func(to uint64, frame []byte) { p.mesh.SendSoon(to, frame) },
	})
	p.node.SetRetainedCache(p.cfg.Cluster.RetainedCache)
	o.ID, o.Node, o.Number = p.id.Machine, p.node.Node(), p.id.Cluster
	o.Address = p.address
	p.meshOptions = o
	return nil
}

// member describes this machine, which has a number already, but perhaps no cluster yet.
func (p *Part) member(id uint64) replica.Member {
	name, _ := os.Hostname()
	zone, _ := p.zone.Load().(string)
	return replica.Member{
		ID: id, Name: name, Address: p.address, Level: cmp.Or(p.KnownLevel, wire.Newest()),
		Front: p.front, Replicas: int(p.replicas.Load()), Zone: zone,
	}
}

func number() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // rand.Read never fails
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

// newNumber returns the number of a new cluster.
func newNumber() string { return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, number())) }

// request is what a machine wants with a connection of its own.
type request struct {
	Join   *replica.Member   `json:"join,omitempty"`   // to be let in
	Shard  *byte             `json:"shard,omitempty"`  // a copy of this shard
	Latest bool              `json:"latest,omitempty"` // see replica.Replica.Export
	Client *broker.Forwarded `json:"client,omitempty"` // to be served
	About  bool              `json:"about,omitempty"`  // what the machine says of itself
	// whether the machine runs the program with this client id
	Program *string `json:"program,omitempty"`
	// Subscriber is for Part.Subscribes, and Arrivals has the shard for Part.AwaitArrivals.
	Subscriber *subscriber `json:"subscriber,omitempty"`
	Arrivals   *byte       `json:"arrivals,omitempty"`
	// Clients makes the connection a mux.Session, with a stream for each client.
	Clients bool `json:"clients,omitempty"`
	// Balance makes it give away at once what others should have.
	Balance bool `json:"balance,omitempty"`
	// Operator is for the questions and orders of operators: see Handlers.Answer.
	Operator bool `json:"operator,omitempty"`
	// Keys is for Part.ShareKeys. Each side then sends an array of texts.
	Keys bool `json:"keys,omitempty"`
	// Full has the ids of mailboxes that are full: see Part.ShareFull.
	Full []string `json:"full,omitempty"`
	// Removed asks whether the node with this ID, which was a member, is none any more.
	Removed uint64 `json:"removed,omitempty"`
	// Invite is the address of a member that misses a node. If a new one is there, it joins.
	Invite  string    `json:"invite,omitempty"`
	Recover *recovery `json:"recover,omitempty"`
}

type joinAnswer struct {
	Cluster string           `json:"cluster"`
	Members []replica.Member `json:"members"`
	Error   string           `json:"error,omitempty"`
	Keys    []string         `json:"keys,omitempty"` // see Part.ShareKeys
}

// Recall makes Files have what this machine had at its last end. Call it before all parts prepare a
// configuration, because some of them read these files.
func (p *Part) Recall(cfg *config.Config, kinds []documents.Kind) {
	if cfg.Cluster.Name == "" {
		return
	}
	p.Files.Recall(cfg, Joins(cfg), kinds)
}

// Joins reports whether the next start joins a cluster, and gets the shared files from there.
func Joins(cfg *config.Config) bool {
	if cfg.Cluster.Name == "" {
		return false
	}
	id, _ := readIdentity(cfg.ClusterFolder()) // Open reports what is wrong here
	return id == nil && !wouldFound(cfg)
}

// Identity returns a text that only the machines of this cluster have. It is empty without one.
func (p *Part) Identity() string {
	if p.id == nil {
		return ""
	}
	return p.id.Cluster
}

// Use tells the part which store is open.
func (p *Part) Use(s *disk.Store) { p.store = s }

// Start implements part.Part. It returns when the machine knows who has which sessions, so that
// clients can come.
func (p *Part) Start() error {
	if p.replica == nil {
		return nil
	}
	if !p.noteStart() {
		p.wg.Go(p.noteStartLater)
	}
	p.mesh = mesh.New(p.meshOptions)
	p.wg.Go(p.loop)
	p.node.Up(p.node.Node())
	p.Files.Start(p.replica, p.id.Machine)
	err := p.replica.Start(p.store)
	if err != nil {
		return err
	}
	if p.replica.Distrusted() > 0 {
		p.log.Error("cluster: " + hasRunAlone)
	}
	if err := p.refuseCopy(); err != nil {
		return err
	}
	p.mesh.Start() // only now can requests of other nodes be served
	p.wg.Go(p.announce)
	p.wg.Go(p.greetSeeds)
	p.wg.Go(p.keepKeysEqual)
	p.wg.Go(p.tellFull)
	p.wg.Go(p.watch)
	p.wg.Go(p.watchRemoval)
	p.wg.Go(newSlowNodes(p).watch)
	defer func() {
		p.started.Store(true)
		p.enforceState()
		p.wg.Go(p.watchState)
	}()
	patience := p.Timeouts.Ready
	if p.replica.Stalled() != nil {
		patience = p.Timeouts.Grace // the groups may have no leader without this machine
	}
	select {
	case <-p.node.Ready():
		err = p.agree()
	case <-time.After(patience):
		p.log.Warn(
			fmt.Sprintf(
				"cluster %s: no quorum. Until more nodes are up, clients get no persistent "+
					"sessions here",
				p.cfg.Cluster.Name,
			),
		)
		p.wg.Go(func() {
			select {
			case <-p.node.Ready():
				if err := p.agree(); err != nil {
					p.log.Error("cluster: " + err.Error())
				}
			case <-p.stop.Done():
			}
		})
	case <-p.removed:
	case <-p.sound.Done():
	}
	if p.stop.Err() != nil {
		return err
	}
	return cmp.Or(context.Cause(p.sound), err)
}

// Patience returns how long the requests of operators should wait for the start. It is 0 without a
// cluster, where the start waits for nobody.
func (p *Part) Patience() time.Duration {
	if p.cfg.Cluster.Name == "" {
		return 0
	}
	return p.Timeouts.Hold
}

// awaited returns what a node that starts is waiting for.
func (p *Part) awaited() error {
	if lost := p.unlinked(); len(lost) > 0 {
		return errors.New("waiting for a quorum, with no link to " + strings.Join(lost, ", "))
	}
	return errors.New("waiting for all shards to have an owner")
}

// agree makes this machine have the same files as all others.
func (p *Part) agree() error {
	patience := p.Timeouts.Agree
	if p.replica.Stalled() != nil {
		patience = 0 // the machine can propose nothing
	}
	ctx, cancel := context.WithTimeout(p.sound, patience)
	defer cancel()
	p.syncKeys(ctx, make(offeredKeys))
	return p.Files.Agree(ctx)
}

// announce tells the others what has changed about this machine, until the part stops.
func (p *Part) announce() {
	t := time.NewTicker(p.Timeouts.JoinRetry)
	defer t.Stop()
	for {
		all := p.replica.Members()
		i := slices.IndexFunc(all, func(m replica.Member) bool { return m.ID == p.id.Machine })
		if i >= 0 { // otherwise the machine has not got the members yet
			now := p.member(p.id.Machine)
			now.Leaving, now.Over, now.Grows = all[i].Leaving, all[i].Over, all[i].Grows
			if p.Level() < clusterlevel.Reports {
				now.Replicas = 0 // an earlier release would place the groups without it
			}
			if p.Level() < clusterlevel.Zones {
				now.Zone = ""
			}
			if now != all[i] {
				_ = p.replica.Set(now) // it is tried again
			}
		}
		select {
		case <-t.C:
		case <-p.stop.Done():
			return
		}
	}
}

// loop gives the node what it has sent to itself.
func (p *Part) loop() {
	for frames := p.self.Take(nil); len(frames) > 0; frames = p.self.Take(frames) {
		if err := p.node.Receive(p.node.Node(), frames...); err != nil {
			p.failed(err)
		}
	}
}

// Close implements part.Part. The others take over the sessions of this machine.
func (p *Part) Close(ctx context.Context) error {
	if p.replica == nil {
		p.end()
		p.Files.Close()
		return nil
	}
	if p.mesh == nil { // the store could not be opened, so Start was not called
		p.end()
		p.Files.Close()
		p.node.Close()
		return errors.Join(p.replica.Close(), p.meshOptions.Listener.Close())
	}
	p.b.HandOver(nil, true) // so that no further wills come
	wills, cancel := context.WithTimeout(ctx, p.Timeouts.Leave)
	p.node.EndWills(wills)
	cancel()
	p.handOver(ctx)
	events, cancel := context.WithTimeout(ctx, p.Timeouts.Leave)
	p.node.Flush(events)
	cancel()
	err := p.replica.Close()
	p.Files.Close()
	for shard := range store.Shards {
		p.store.Lose(byte(shard))
	}
	p.stopTrunks(ctx)
	p.mesh.Close()
	p.node.Close()
	p.end()
	p.self.Close()
	p.wg.Wait()
	p.holdWills(p.node.Held())
	return err
}

// handOver gives all sessions to other nodes. While that makes progress, it may take twice as long
// as Timeouts.Leave.
func (p *Part) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*p.Timeouts.Leave)
	defer cancel()
	p.stopping.Store(true)
	p.replica.Retire()
	leads, progress := p.replica.Leads(), time.Now()
	for len(p.replica.Members()) > 1 && leads > 0 &&
		time.Since(progress) < p.Timeouts.Leave && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
		if now := p.replica.Leads(); now < leads {
			leads, progress = now, time.Now()
		}
	}
}

// Send implements cluster.Mesh.
func (p *Part) Send(to uint64, frame []byte) {
	if to != p.node.Node() {
		p.mesh.Send(to, frame)
		return
	}
	p.self.Put(frame)
}

func (p *Part) membersChanged(all []replica.Member) {
	if len(all) == 0 { // the logs do not say it yet
		all = p.id.Members
	}
	peers := make([]mesh.Peer, len(all))
	for i, m := range all {
		peers[i] = mesh.Peer{ID: m.ID, Address: m.Address}
	}
	if before := p.members.Swap(&all); before != nil && hasNew(all, *before) {
		p.node.MemberAdded()
	}
	p.mesh.SetLevel(p.Level())
	p.mesh.SetPeers(peers)
	p.node.SetLevel(p.Level())
	data := voters(all, p.Level())
	p.node.SetVoters(len(data), func(node uint64) bool {
		id := p.id.Machine
		if node != p.node.Node() {
			id = p.mesh.Machine(node)
		}
		return slices.ContainsFunc(data, func(m replica.Member) bool { return m.ID == id })
	})
	p.node.SetMembers(len(all))
	p.follow(all)
}

// voters returns the members that count for a majority.
func voters(all []replica.Member, level int) []replica.Member {
	return slices.DeleteFunc(slices.Clone(all), func(m replica.Member) bool {
		return m.Front || m.Leaving && level >= clusterlevel.LeaversAbstain
	})
}

// Up implements mesh.Handler.
func (p *Part) Up(node uint64) { p.node.Up(node) }

// Down implements mesh.Handler.
func (p *Part) Down(node uint64) { p.node.Down(node) }

// Receive implements mesh.Handler.
func (p *Part) Receive(node uint64, frames ...[]byte) error {
	return p.node.Receive(node, frames...)
}

// ReceiveLog implements mesh.Handler.
func (p *Part) ReceiveLog(_ uint64, frame []byte) { p.replica.Receive(frame) }

// Unreachable implements mesh.Handler.
func (p *Part) Unreachable(machine uint64) { p.replica.Unreachable(machine) }

// Serve implements mesh.Handler.
func (p *Part) Serve(wanted json.RawMessage, conn net.Conn) {
	var r request
	if err := json.Unmarshal(wanted, &r); err != nil {
		return
	}
	switch {
	case r.Operator:
		p.handlers.Answer(conn)
	case r.Keys:
		p.serveKeys(conn)
	case r.Full != nil:
		p.serveFull(r.Full)
	case r.About:
		if a := p.about(); !p.replica.Closed() { // then it would seem to have no data
			_ = json.NewEncoder(conn).Encode(a) // the other machine notices an error
		}
	case r.Program != nil:
		_ = json.NewEncoder(conn).Encode(p.runs(*r.Program))
	case r.Subscriber != nil:
		p.serveSubscriber(r.Subscriber, conn)
	case r.Arrivals != nil:
		p.serveArrivals(*r.Arrivals, conn)
	case r.Removed != 0:
		_ = json.NewEncoder(conn).Encode(p.replica.Lacks(r.Removed))
	case r.Recover != nil:
		p.serveRecovery(r.Recover, conn)
	case r.Balance:
		p.replica.Balance()
	case r.Clients:
		p.serveClients(conn)
	case r.Client != nil:
		if err := resources.Spare(); err != nil {
			p.b.Refuse(conn.RemoteAddr(), conn.LocalAddr(), err)
			return
		}
		p.b.ServeForwarded(r.Client, conn)
	case r.Shard != nil:
		if err := p.replica.Export(conn, *r.Shard, r.Latest); err != nil {
			p.log.Warn(fmt.Sprintf("cluster: shard %d for another node: %v", *r.Shard, err))
		}
	case r.Join != nil:
		a := joinAnswer{Cluster: p.id.Cluster}
		if err := p.letIn(*r.Join); err != nil {
			a.Error = err.Error()
		} else {
			a.Members, a.Keys = p.replica.Members(), p.storedKeys()
		}
		_ = json.NewEncoder(conn).Encode(a)
	}
}
