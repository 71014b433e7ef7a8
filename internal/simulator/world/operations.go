package world

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/store/disk"
)

// operate carries out a step that needs the operator. The error says that it has not succeeded,
// although the operator has repeated it for long.
func (w *world) operate(n *node, s plan.Step) error {
	nothing := func() error { return nil }
	kill := func() { n.kill(0) }
	switch s.Do {
	case plan.Create, plan.Edit, plan.Delete:
		return w.changeObject(s)
	case plan.EmptyFlowFile:
		return w.emptyFlowFile(n.site, time.Duration(s.For))
	case plan.Reload:
		return w.reloadSite(n.site)
	case plan.ChangeBridge:
		return w.changeBridge(s)
	case plan.BackUp:
		return w.backUp(n)
	case plan.Restart:
		return n.whileDown(n.stop, s.For, nothing)
	case plan.Upgrade:
		n.upgrade()
		return n.whileDown(n.stop, s.For, nothing)
	case plan.SetClock:
		n.setClock(time.Duration(s.Amount), time.Duration(s.For))
	case plan.Restore:
		return n.whileDown(n.stop, s.For, n.moveByBackup)
	case plan.WrongClock:
		return n.whileDown(n.stop, s.For, func() error {
			n.with(func() { n.clockOffset = time.Duration(s.Amount) })
			return nil
		})
	case plan.BootAhead:
		return n.bootAhead(time.Duration(s.Amount), time.Duration(s.For))
	case plan.StopAll:
		return w.stopAll(n.site, time.Duration(s.Amount), time.Duration(s.For))
	case plan.Rebalance:
		return w.insist(n.site, s.Node, rebalance)
	case plan.Join:
		w.join()
	case plan.Drain, plan.Retire:
		return w.drain(n, s)
	case plan.Dissolve:
		return w.dissolve(n, s.For)
	case plan.Replace:
		n.upgrade() // The level may rise while the node is no member.
		return n.whileDown(kill, s.For, func() error {
			return errors.Join(w.remove(n), n.disk.Erase())
		})
	case plan.RemoveRunning:
		w.removeRunning(n, w.nodes[s.Peer])
	case plan.EmptyDisk:
		return n.whileDown(kill, s.For, n.disk.Erase)
	case plan.FlipBit:
		return n.whileDown(kill, s.For, n.flipBit)
	case plan.OldDisk:
		return n.returnToOldDisk(time.Duration(s.For))
	case plan.ClonedDisk:
		return w.runClone(n, time.Duration(s.For))
	default:
		panic("the world does not know the action " + s.Do)
	}
	return nil
}

// setClock makes the clock of a node wrong, and right again after a length other than 0.
func (n *node) setClock(offset, length time.Duration) {
	n.shiftClock(offset)
	if length > 0 {
		time.Sleep(length)
		n.shiftClock(-offset)
	}
}

// shiftClock moves the clock of the node, and that of its server if one runs.
func (n *node) shiftClock(by time.Duration) {
	n.with(func() {
		n.clockOffset += by
		n.noteClock(false)
		if r := cmp.Or(n.run, n.stopping); r != nil {
			r.process.SetClock(n.clockOffset)
		}
	})
}

// bootAhead runs a broker for a time with a clock that is ahead.
func (n *node) bootAhead(offset, length time.Duration) error {
	if !n.claim() {
		return errSkipped
	}
	defer n.release()
	restartWith := func(shift time.Duration) {
		n.stop()
		n.shiftClock(shift)
		n.start()
		n.awaitStart()
	}
	restartWith(offset)
	time.Sleep(length)
	restartWith(-offset)
	return nil
}

// stopAll stops each node of a site with a pause after it, and later starts them all.
func (w *world) stopAll(site int, pause, length time.Duration) error {
	nodes := slices.DeleteFunc(w.members(site), func(n *node) bool { return !n.claim() })
	if len(nodes) == 0 {
		return errSkipped
	}
	for _, n := range nodes {
		n.stop()
		time.Sleep(pause)
	}
	time.Sleep(length)
	for _, n := range nodes {
		n.start()
		n.release()
	}
	for _, n := range nodes {
		n.awaitStart()
	}
	return nil
}

func (w *world) newFolder() string {
	folder, err := os.MkdirTemp(w.options.Dir, "copy")
	w.must(err)
	return folder
}

// backUp downloads a backup, and checks that it is whole.
func (w *world) backUp(n *node) error {
	var backup []byte
	err := w.insist(n.site, n.index, func(api *adminClient) (err error) {
		backup, _, err = api.fetch("GET /api/v1/backup", nil, requestTimeout)
		return err
	})
	if err != nil {
		return err
	}
	_, err = disk.CheckBackup(bytes.NewReader(backup))
	return err
}

// moveByBackup gives a stopped broker a new disk, with nothing but the backup of its store.
func (n *node) moveByBackup() error {
	cfg, err := n.configure()
	if err != nil {
		return err
	}
	var backup bytes.Buffer
	if err := disk.BackupFolder(&backup, cfg.StorePath()); err != nil {
		return err
	}
	folder := n.world.newFolder()
	store := filepath.Join(folder, filepath.Base(cfg.StorePath()))
	if _, err := disk.Restore(store, &backup, disk.NewFolder{}); err != nil {
		return err
	}
	return n.disk.Restore(folder)
}

// flipBit damages the store. If the server refuses it, the operator replaces the disk of a cluster
// node with an empty one, and that of a single broker with a copy from before the damage.
func (n *node) flipBit() error {
	cfg, err := n.configure()
	if err != nil {
		return err
	}
	sound := ""
	if !n.world.plan.Setup.IsCluster(n.site) {
		sound = n.world.newFolder()
		n.world.must(n.disk.Save(sound))
	}
	n.tolerate("damaged", func() { n.world.must(n.disk.Restore(sound)) })
	_, err = n.disk.FlipBit(filepath.Join(filepath.Base(cfg.StorePath()), "[0-9M]*"))
	return err
}

// returnToOldDisk takes a snapshot of the running node, and returns to it later. If the server
// refuses the old copy, the operator gives it an empty disk.
func (n *node) returnToOldDisk(age time.Duration) error {
	old := n.world.newFolder()
	n.world.must(n.disk.Save(old))
	time.Sleep(age)
	// The old copy could form a majority with a node that a cut has left behind. Only a report of
	// the loss is promised then.
	if n.world.hasCut(n.site) {
		return errSkipped
	}
	n.tolerate(rejoinAdvice, func() {})
	return n.whileDown(func() { n.kill(0) }, 0, func() error { return n.disk.Restore(old) })
}

// hasCut reports whether a link of a site is cut at present.
func (w *world) hasCut(site int) (has bool) {
	cuts := []plan.Action{plan.CutLink, plan.CutOneWay, plan.Isolate}
	isOpenCut := func(d *history.Disturbance) bool {
		isOpen := d.To == history.Never
		return isOpen && slices.Contains(cuts, d.Do) && slices.Contains(d.Sites, site)
	}
	w.record(func(h *history.History) { has = slices.ContainsFunc(h.Disturbances, isOpenCut) })
	return has
}

// runClone runs a copy of a node on another host, to which no client connects.
func (w *world) runClone(n *node, length time.Duration) error {
	// A clone and its node that start together could each form a majority. Nothing is promised
	// then.
	if !n.claim() {
		return errSkipped
	}
	defer n.release()
	clone, snapshot := w.nodes[len(w.nodes)-1], w.newFolder()
	if err := errors.Join(n.disk.Save(snapshot), clone.disk.Restore(snapshot)); err != nil {
		return err
	}
	clone.tolerate("", func() {}) // It does well to refuse.
	var level int
	n.with(func() { level = n.level })
	clone.with(func() { clone.isClone, clone.level = true, level })
	clone.start()
	time.Sleep(length)
	w.awaitOtherReplicas(n)
	clone.kill(0)
	return nil
}

// awaitOtherReplicas waits until the other nodes have two complete replicas. A clone may have taken
// the place of a node, and its end while another node copies data would destroy a majority.
func (w *world) awaitOtherReplicas(n *node) {
	_ = poll(time.Second, operatorPatience, func() error {
		percent := 0
		for _, other := range w.members(n.site) {
			if info, err := other.api.find(other); other != n && err == nil {
				percent += info.Copies
			}
		}
		if percent < 200 {
			return fmt.Errorf("they have %d %% of the data", percent)
		}
		return nil
	})
}

// join starts the spare node, unless it has joined before.
func (w *world) join() {
	spare, isNew := w.nodes[w.plan.Setup.Nodes()], false
	spare.with(func() { isNew, spare.wasStarted = !spare.wasStarted, true })
	if isNew {
		spare.upgrade()
		spare.start()
		spare.enlist()
		spare.awaitStart()
	}
}

// askOther is insist for a request about a node, which another one gets.
func (w *world) askOther(n *node, request func(*adminClient, nodeInfo) error) error {
	return w.insist(n.site, n.index+1, func(api *adminClient) error {
		if api == n.api {
			return fmt.Errorf("only %v itself is left to ask", n)
		}
		info, err := api.find(n)
		if err != nil {
			return err
		}
		return request(api, info)
	})
}

// drain takes a node out of service, and then resumes or removes it. The operator drains one node
// at a time, and only while three are left to count on. If the cluster is to be dissolved, each
// node waits for its turn, and one is enough to remain.
func (w *world) drain(n *node, s plan.Step) error {
	patience, fewest := time.Duration(0), 3
	if w.plan.Dissolves() {
		patience, fewest = operatorPatience, 2
	}
	takeTurn := func() error {
		if !w.draining.CompareAndSwap(false, true) {
			return errSkipped
		}
		return nil
	}
	if err := poll(100*time.Millisecond, patience, takeTurn); err != nil {
		return err
	}
	defer w.draining.Store(false)
	if members := w.members(n.site); len(members) < fewest || !slices.Contains(members, n) {
		return errSkipped
	}
	err := w.askOther(n, func(api *adminClient, info nodeInfo) error {
		switch info.State {
		case "drained":
			return nil
		case "running":
			err := api.call(http.MethodPost, "/nodes/"+info.ID+"/drain", keys{"seconds": 3}, nil)
			if err != nil {
				return err
			}
		}
		return fmt.Errorf("%v is %s, and has %d %% of the data", n, info.State, info.Copies)
	})
	if err == nil && s.Do == plan.Retire && n.claim() {
		n.delist()
		defer n.stop()
		return w.remove(n)
	}
	time.Sleep(time.Duration(s.For))
	return errors.Join(err, w.askOther(n, func(api *adminClient, info nodeInfo) error {
		return api.call(http.MethodPost, "/nodes/"+info.ID+"/resume", nil, nil)
	}))
}

// remove removes a node that is down or drained.
func (w *world) remove(n *node) error {
	return w.insist(n.site, n.index+1, func(api *adminClient) error {
		info, err := api.find(n)
		if errors.Is(err, errNoMember) {
			return nil
		}
		if err != nil {
			return err
		}
		return api.call(http.MethodDelete, "/nodes/"+info.ID, nil, nil)
	})
}

// removeRunning asks for the removal of a node by mistake. If that succeeds, the node joins anew.
func (w *world) removeRunning(n, asked *node) {
	info, err := asked.api.find(n)
	if err != nil || n.serving() == nil || !n.claim() {
		return
	}
	defer n.release()
	err = asked.api.call(http.MethodDelete, "/nodes/"+info.ID, nil, nil)
	if hasStatus(err, http.StatusConflict) {
		return
	}
	if err == nil {
		w.complain(history.Complaint{
			Rule: history.WrongOperation, Subject: string(plan.RemoveRunning), Node: n.index,
			Text: fmt.Sprintf("%v has removed %v, which runs and is not drained", asked, n),
		})
	}
	n.stop()
	n.upgrade()
	w.must(n.disk.Erase())
	n.start()
	n.awaitStart()
}
