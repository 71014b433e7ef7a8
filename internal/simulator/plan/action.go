package plan

import "slices"

// Action is the kind of a Step.
type Action string

// What clients do. Those that connect choose the node by Step.Node.
const (
	Connect     Action = "connect"     // An old connection is closed without DISCONNECT.
	TakeOver    Action = "take-over"   // It connects, and leaves the old socket open.
	StartClean  Action = "start-clean" // It connects, and discards its session.
	Disconnect  Action = "disconnect"
	AskForWill  Action = "ask-for-will" // Its DISCONNECT of MQTT 5.0 does so.
	Close       Action = "close"        // It leaves without DISCONNECT.
	FallSilent  Action = "fall-silent"  // It leaves, and its socket stays open.
	Publish     Action = "publish"
	Clear       Action = "clear" // It clears a retained message.
	Subscribe   Action = "subscribe"
	Unsubscribe Action = "unsubscribe"
	// BeAsked makes the operator send the client a direct message through Step.Node.
	BeAsked Action = "be-asked"
)

var clientActions = []Action{
	Connect, TakeOver, StartClean, Disconnect, AskForWill, Close, FallSilent, Publish, Clear,
	Subscribe, Unsubscribe, BeAsked,
}

// What operators do. Step.Node is the node in question, or the one that gets the request.
const (
	Reload        Action = "reload"
	Create        Action = "create"
	Edit          Action = "edit"
	Delete        Action = "delete"
	EmptyFlowFile Action = "empty-flow-file" // The mistake is undone after Step.For.
	BackUp        Action = "back-up"
	Restore       Action = "restore" // A broker is stopped, and moved to a new disk by a backup.
	Restart       Action = "restart"
	// Upgrade is a Restart with a program that knows the newest cluster level.
	Upgrade       Action = "upgrade"
	Join          Action = "join"
	Drain         Action = "drain"          // Step.For after it has finished, the node resumes.
	Retire        Action = "retire"         // The node is drained, removed and stopped.
	Replace       Action = "replace"        // The node is killed and removed, and joins anew.
	RemoveRunning Action = "remove-running" // Step.Peer is asked to remove it, and should refuse.
	Rebalance     Action = "rebalance"
	// StopAll stops the nodes of a cluster one after the other, Step.Amount apart, and starts all
	// after Step.For.
	StopAll Action = "stop-all"
	// Dissolve stops the node once the others of its cluster are retired, makes a single broker of
	// it, and starts that after Step.For.
	Dissolve Action = "dissolve"
)

// The faults. Each lasts for Step.For.
const (
	Kill     Action = "kill"
	KillAll  Action = "kill-all" // It hits all nodes of the node's site.
	PowerCut Action = "power-cut"
	// Blackout is a power cut of all nodes of the node's site. The others boot Step.Amount later
	// than that node.
	Blackout Action = "blackout"
	Pause    Action = "pause"
	// WrongClock restarts the node with a clock that stays wrong.
	WrongClock Action = "wrong-clock"
	// SetClock makes the clock of a node wrong by Step.Amount. It is set right after
	// Step.For, unless that is 0.
	SetClock Action = "set-clock"
	// BootAhead restarts a single broker with a clock that is ahead by Step.Amount, and after
	// Step.For with the right one.
	BootAhead Action = "boot-ahead"

	CutLink   Action = "cut-link"
	CutOneWay Action = "cut-one-way"
	Isolate   Action = "isolate" // All links to other nodes are cut.
	SlowLink  Action = "slow-link"
	SlowNode  Action = "slow-node" // All links to other nodes are slow.
	SlowSite  Action = "slow-site" // All links between the nodes of a cluster are slow.

	DiskNearlyFull Action = "disk-nearly-full"
	DiskFull       Action = "disk-full"
	DiskSlow       Action = "disk-slow"
	DiskHangs      Action = "disk-hangs"
	DiskFails      Action = "disk-fails"
	FlipBit        Action = "flip-bit"   // It happens while the node is down.
	EmptyDisk      Action = "empty-disk" // The node is killed, and returns without data.
	// After Step.For, it returns to a copy from the beginning.
	OldDisk    Action = "old-disk"
	ClonedDisk Action = "cloned-disk" // A copy of the node runs on another host.

	TargetRefuses Action = "target-refuses"
	TargetHangs   Action = "target-hangs"
	SlowHook      Action = "slow-hook" // An interceptor holds some messages for up to 3 s.
)

// trigger says when the generator may draw an action.
type trigger struct {
	action Action
	weight int // It says how often the action is drawn, compared with the others.
	needs  need
}

// need is a set of conditions.
type need uint16

const (
	needsCluster need = 1 << iota // The node is in a cluster.
	needsAlone                    // The node is in none.
	needsPeer                     // There is another node, in any site.
	needsPatched                  // The runtime is that of the simulator.
	needsObject
	needsTarget
	// A plan has either one fault that destroys a replica, or changes of the members. Together they
	// could destroy a majority, and nothing is promised then.
	destroys
	changesMembers
)

// triggers has all faults and operations.
var triggers = []trigger{
	{Kill, 12, 0},
	{KillAll, 4, needsCluster},
	{PowerCut, 8, 0},
	{Blackout, 8, needsCluster},
	{Pause, 6, needsPatched},
	{WrongClock, 2, needsCluster | needsPatched},
	{SetClock, 4, needsPatched},
	{BootAhead, 2, needsAlone | needsPatched},
	{CutLink, 8, needsPeer},
	{CutOneWay, 6, needsPeer},
	{Isolate, 8, needsPeer},
	{SlowLink, 4, needsPeer},
	{SlowNode, 6, needsPeer},
	{SlowSite, 1, needsCluster},
	{DiskNearlyFull, 2, 0},
	{DiskFull, 3, 0},
	{LittleRoom, 0, 0}, // drawShortages draws it.
	{DiskSlow, 3, needsPatched},
	{DiskHangs, 4, needsPatched},
	{DiskFails, 2, 0},
	{FlipBit, 1, destroys},
	{EmptyDisk, 2, needsCluster | destroys},
	{OldDisk, 2, needsCluster | destroys},
	{ClonedDisk, 2, needsCluster | destroys},
	{TargetRefuses, 4, needsTarget},
	{TargetHangs, 3, needsTarget},
	{SlowHook, 3, 0},

	{Reload, 2, 0},
	{ChangeBridge, 0, needsPatched}, // drawBridgeChanges draws it.
	{Edit, 3, needsObject},
	{Delete, 1, needsObject},
	{EmptyFlowFile, 1, needsObject},
	{BackUp, 2, 0},
	{Restore, 2, needsAlone},
	{Restart, 8, 0},
	{Upgrade, 0, needsPatched}, // drawUpgrades draws it.
	{Join, 3, needsCluster | changesMembers},
	{Drain, 5, needsCluster | changesMembers},
	{Retire, 1, needsCluster | changesMembers},
	{Replace, 2, needsCluster | destroys},
	{RemoveRunning, 2, needsCluster | destroys},
	{Rebalance, 4, needsCluster},
	{StopAll, 4, needsCluster},
	{Dissolve, 0, needsPatched}, // drawDissolution draws it.
}

func allActions() []Action {
	all := append(slices.Clone(clientActions), Create)
	for _, t := range triggers {
		all = append(all, t.action)
	}
	return all
}

// Dissolves reports whether a plan makes a single broker of its cluster.
func (p *Plan) Dissolves() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Do == Dissolve })
}

// NeedsPatchedRuntime reports whether a plan has something that Go's own runtime cannot simulate.
func (p *Plan) NeedsPatchedRuntime() bool {
	for _, step := range p.Steps {
		if step.Client == "" && p.Setup.waitsUnderLock(step.Do) {
			return true
		}
		for _, t := range triggers {
			if t.action == step.Do && t.needs&needsPatched != 0 {
				return true
			}
		}
	}
	s := &p.Setup
	return s.SyncTime > 0 || s.Secret || s.Preemption > 0 || s.Floor > 0 || s.QueueMemory > 0 ||
		len(p.Logins) > 0
}

// waitsUnderLock reports whether an action may make the nodes of a cluster wait for the network
// while they hold a mutex. Go's own runtime would stop virtual time then.
func (s *Setup) waitsUnderLock(a Action) bool {
	harmless := []Action{Kill, KillAll, Restart, Rebalance, Reload, Create, Edit, Delete, BackUp}
	return s.IsCluster(0) && !slices.Contains(harmless, a)
}
