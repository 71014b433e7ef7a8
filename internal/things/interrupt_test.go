package things_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// fuse is a context that calls cancel at a step of a request. Each step asks for the deadline.
type fuse struct {
	context.Context
	cancel context.CancelFunc
	steps  atomic.Int64
}

func (f *fuse) Deadline() (time.Time, bool) {
	if f.steps.Add(-1) == 0 {
		f.cancel()
	}
	return f.Context.Deadline()
}

// interrupt runs a request after prepare, and ends it at each of its steps in turn. Then it waits,
// and calls verify.
func interrupt[I any](
	l *lab, prepare func() (input string), request func(iot.Call, *I) (iot.Object, error),
	verify func(),
) {
	for step := int64(1); ; step++ {
		in, f := new(I), new(fuse)
		l.check(iot.Decode([]byte(prepare()), in))
		f.Context, f.cancel = context.WithCancel(l.call)
		f.steps.Store(step)
		_, err := request(iot.Call{Context: f}, in)
		f.cancel()
		<-time.After(5 * time.Second)
		verify()
		if f.steps.Load() > 0 {
			l.check(err)
			return
		}
	}
}

func TestContinuousJobsFollowAnInterruptedChangeOfAGroup(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"targetSelection":"CONTINUOUS"`)
		verify := func() {
			members, err := registry.Members.Of("g").Scan(l.shards, l.call, "", "", 100)
			l.check(err)
			queued, _, err := l.jobs.ExecutionsOfJob(l.call,
				&jobs.ExecutionQuery{JobID: jobs.JobID{ID: "j"}, Status: jobs.Queued},
				func(thing string, _ *jobs.Execution) any { return thing })
			l.check(err)
			if fmt.Sprint(queued) != fmt.Sprint(shard.Keys(members)) {
				l.Fatalf("the members %v, the executions %v", shard.Keys(members), queued)
			}
		}
		const member = `{"thingGroupName":"g","thingName":"t0"}`
		interrupt(l, func() string {
			call(l, l.registry.RemoveThingFromThingGroup, member)
			return member
		}, l.registry.AddThingToThingGroup, verify)
		interrupt(l, func() string {
			l.add("t0")
			return member
		}, l.registry.RemoveThingFromThingGroup, verify)
		interrupt(l, func() string {
			call(l, l.registry.CreateThingGroup, `{"thingGroupName":"g"}`)
			l.add("t0")
			l.add("t1")
			return `{"thingGroupName":"g"}`
		}, l.registry.DeleteThingGroup, verify)
	})
}

func TestALargeGroupIsDeletedAtOnceAndItsMembersLater(t *testing.T) {
	inLab(t, func(l *lab) {
		const group = `{"thingGroupName":"g"}`
		for i := range 290 {
			l.add(fmt.Sprint("u", i))
		}
		l.create(`"targetSelection":"CONTINUOUS"`)
		l.after(2*time.Second, "IN_PROGRESS QUEUED:300")
		call(l, l.registry.DeleteThingGroup, group)
		l.has(call(l, l.registry.ListThingGroups, "{}"), "thingGroups:[]")
		_, err := l.registry.CreateThingGroup(l.call,
			&registry.NewGroup{GroupName: registry.GroupName{Name: "g"}})
		l.has(fmt.Sprint(err), "still has members")
		l.after(4*time.Second, "IN_PROGRESS REMOVED:300")
		call(l, l.registry.CreateThingGroup, group)
		l.has(call(l, l.registry.ListThingsInThingGroup, group), "things:[]")
	})
}

func TestAGroupThatGetsAChildDuringItsDeletionKeepsItsMembers(t *testing.T) {
	inLab(t, func(l *lab) {
		f := &fuse{Context: l.call, cancel: func() {
			call(l, l.registry.CreateThingGroup, `{"thingGroupName":"child","parentGroupName":"g"}`)
		}}
		f.steps.Store(3) // after the group is read, and its children
		_, err := l.registry.DeleteThingGroup(iot.Call{Context: f},
			&registry.GroupVersion{GroupName: registry.GroupName{Name: "g"}})
		l.has(fmt.Sprint(err), "has the child")
		<-time.After(time.Minute)
		l.has(call(l, l.registry.ListThingsInThingGroup, `{"thingGroupName":"g"}`), "[t0 t1...t9]")
	})
}

func TestAnInterruptedAttachmentIsInBothRecordsOrInNone(t *testing.T) {
	inLab(t, func(l *lab) {
		const both = `{"thingName":"t0","principal":"user/ann"}`
		verify := func() {
			a := call(l, l.registry.ListThingPrincipals, `{"thingName":"t0"}`)
			b := call(l, l.registry.ListPrincipalThings, `{"principal":"user/ann"}`)
			if strings.Contains(a, "ann") != strings.Contains(b, "t0") {
				l.Fatalf("%s, but %s", a, b)
			}
		}
		after := func(op func(iot.Call, *registry.Attachment) (iot.Object, error)) func() string {
			return func() string {
				call(l, op, both)
				return both
			}
		}
		attach, detach := l.registry.AttachThingPrincipal, l.registry.DetachThingPrincipal
		interrupt(l, after(detach), attach, verify)
		interrupt(l, after(attach), detach, verify)
	})
}

func TestARevocationIsAnnouncedAfterItsRequestHasFailed(t *testing.T) {
	inLab(t, func(l *lab) {
		made, err := l.registry.Register(l.call, selfSigned(l.site, "", time.Hour).Cert,
			registry.Active, "")
		l.check(err)
		id := made["certificateId"].(string)
		var mu sync.Mutex
		var heard []string
		l.registry.Changed = func(_ iot.Call, subject string) error {
			mu.Lock()
			defer mu.Unlock()
			heard = append(heard, subject)
			switch len(heard) {
			case 1:
				return iot.Unavailable.Errorf("no quorum")
			case 2:
				panic("in a timer")
			}
			return nil
		}
		_, err = l.registry.UpdateCertificate(l.call, &registry.StatusChange{
			CertificateID: registry.CertificateID{ID: id}, Status: registry.Revoked,
		})
		if !iot.Is(err, iot.Unavailable) {
			l.Errorf("the request: %v", err)
		}
		<-time.After(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		if n, _ := l.shards.Faults(); n > 0 ||
			!slices.Equal(heard, slices.Repeat([]string{"cert/" + id}, 3)) {
			l.Errorf("%d faults, and the announcements %v", n, heard)
		}
	})
}
