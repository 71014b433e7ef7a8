package firstgc

import (
	"errors"
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestFirstCollectionRestoresThePercentage(t *testing.T) {
	t.Parallel()
	runtime.GC()
	testenv.Eventually(t, func() error {
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(percent)
		if percent[0].Value.Uint64() == firstPercent {
			return errors.New("the percentage is still that of the first collection")
		}
		return nil
	})
}
