package learnapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/admin"
)

// dismissedAtOnce is how many names one question to the other nodes has.
const dismissedAtOnce = 200

type dismissRequest struct {
	Name string `query:"name" required:"true" maxLength:"4097" doc:"as in missing_logins; a * at the end stands for any text"`
}

// dismiss removes clients that will not return, such as the earlier ids of a device that makes up a
// new one each time. Only the operator can know that.
func (f *Feature) dismiss(ctx context.Context, in *dismissRequest) (*struct{}, error) {
	admin.Note(ctx, slog.String("name", in.Name))
	v, err := f.recordedView(ctx)
	if err != nil {
		return nil, err
	}
	identities := v.WithoutLogin(in.Name)
	if len(identities) == 0 {
		return nil, admin.NewProblem(http.StatusNotFound, "not_found", fmt.Sprintf(
			"no client without a login is named %q: 'unio rules learn --status' lists them", in.Name))
	}
	for some := range slices.Chunk(identities, dismissedAtOnce) {
		answers, err := f.dismissals.Send(ctx, some, "")
		if err != nil {
			return nil, err
		}
		if len(answers.Missing) > 0 {
			return nil, admin.NewProblem(http.StatusServiceUnavailable, "nodes_missing",
				"repeat this later, because these nodes have not answered: "+
					strings.Join(answers.Missing, ", "))
		}
	}
	return nil, nil
}
