package dynsec

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestSharedRequestsKeepTheirLevel(t *testing.T) {
	golden.Level(t, "request", append(golden.Shape("request", reflect.TypeFor[sharedRequest]()),
		fmt.Sprint("version ", sharedVersion)))
}
