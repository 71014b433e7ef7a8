package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Machine 3 lags, and machine 2 returns to an old copy of its disk. The two go on without machine
// 1, which has the newer logs.
func TestAMachineWithNewerLogsThanItsLeadersSaysSo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disks := map[uint64]*vfs.MemFS{
			1: vfs.NewCrashableMem(), 2: vfs.NewCrashableMem(), 3: vfs.NewCrashableMem(),
		}
		failures, told := make(chan error, 1), make(chan uint64, 2)
		ms := &machines{}
		ms.adjust = func(o *replica.Options) {
			o.FS, o.MaxLog = disks[o.ID], 1<<20
			o.Diverged = func(id uint64) { told <- id }
			if o.ID == 1 {
				o.Failed = func(err error) { failures <- err }
			}
		}
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		time.Sleep(30 * time.Second)
		ms.cutOff(3)
		time.Sleep(5 * time.Second)
		old := disks[2].CrashClone(vfs.CrashCloneCfg{})
		for range 3 {
			ms.putEverywhere(t, 1, []byte("acknowledged"))
			time.Sleep(time.Second)
		}
		first := ms.all[0]
		ms.lose(1, 2)
		ms.cutOff(0)
		time.Sleep(5 * time.Second)
		disks[2] = old
		ms.boot(t, 2)
		time.Sleep(10 * time.Second)
		ms.mu.Lock()
		ms.all[0] = first
		ms.mu.Unlock()
		if err := testenv.Receive(t, failures); !strings.Contains(err.Error(), "old copy") {
			t.Errorf("it fails with %v", err)
		}
		if id := testenv.Receive(t, told); id != 1 {
			t.Errorf("the others hear it of machine %d", id)
		}
		ms.lose(1)
		time.Sleep(time.Second)
		first.ForgetFailure()
	})
}
