package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// An answer may quote a payload. So the patterns here that make messages wait without end begin at
// the start of a text.

// answer is what a server says to a request, or to a result in it.
type answer struct {
	sink.Answer
	varies bool // other results may go to another place
}

// mendable returns the error for a place that an operator must mend.
func (a answer) mendable() error {
	if a.varies {
		return sink.Doubtful(a.Err())
	}
	return a.Err()
}

// judge returns the error that the status stands for.
func (a answer) judge() error {
	switch err := a.Err(); {
	case err == nil, a.Unavailable():
		return err
	case a.Status < 400, a.Status == http.StatusUnauthorized, a.Status == http.StatusForbidden,
		a.Status == http.StatusProxyAuthRequired, a.Status == http.StatusLocked:
		return a.mendable()
	case a.Status < 500 && a.Pause == 0:
		return sink.Permanent(err)
	default:
		return sink.Doubtful(err)
	}
}

var (
	// the first form is that of InfluxDB 1, the second one that of 2
	influxBusy = lazyregexp.New(`^\{("error":"|"code":"internal error","message":"` +
		`unexpected error writing points to database: )(timeout|engine: |retention policy not)`)
	influxLimit = lazyregexp.New(`^\{"error":"(partial write: )?max-(series|values)-per-`)
)

// readInfluxDB treats a partial write as a refusal of the request, because the answer does not name
// all points that were dropped. Each point has its time, so one that comes again is there once.
func readInfluxDB(a answer, _ int) error {
	switch {
	case a.Status >= 500 && influxBusy.Match(a.Body):
		return a.mendable()
	case a.Status >= 400 && influxLimit.Match(a.Body): // it still takes the series that it has
		return sink.Doubtful(a.Err())
	}
	return a.judge()
}

var (
	// From src/Common/ErrorCodes.cpp: no column, table or database; read-only; login; quota; too
	// many queries; memory; disk; too many parts; privilege; Keeper; the quorum of replicas.
	clickHouseFault = lazyregexp.New(
		`^Code: (16|60|81|164|242|19[2-5]|516|201|202|241|243|252|291|497|225|999|285|286)\b`)
	// it cannot read a row, or a constraint is violated
	clickHouseRow = lazyregexp.New(`\(at row \d+\)|^Code: 469\b`)
)

func readClickHouse(a answer, _ int) error {
	switch {
	case a.Status < 400, a.Unavailable():
	case clickHouseFault.Match(a.Body):
		return a.mendable()
	case clickHouseRow.Match(a.Body):
		return sink.Permanent(a.Err())
	}
	return a.judge()
}

// lokiBlocked is the default status for a tenant whose ingestion is blocked. Loki discards the
// entries.
const lokiBlocked = 260

// readLoki treats a refusal of some entries as one of the request. Loki shows an entry once that
// comes again with the same time.
func readLoki(a answer, _ int) error {
	if a.Status == lokiBlocked {
		return fmt.Errorf("the server responded %d: %.500s", a.Status, a.Body)
	}
	return a.judge()
}

func readSplunk(a answer, n int) error {
	var body struct {
		Code  int
		Event *int `json:"invalid-event-number"` // from 0; it has the events before this one
	}
	if a.Status != http.StatusBadRequest || json.Unmarshal(a.Body, &body) != nil {
		return a.judge()
	}
	switch body.Code {
	case 7, 10, 11, 14, 16, 21, 22: // the index, the channel or the token, which all events share
		return a.mendable()
	case 5, 6, 12, 13, 15: // no data, its format, the field event, indexed fields
		if at := body.Event; at != nil && *at >= 0 && *at < n {
			return append(make(sink.Results, *at), sink.Permanent(a.Err()))
		}
		return sink.Permanent(a.Err())
	}
	return sink.Doubtful(a.Err())
}

// bulkItem is what Elasticsearch says of a document, or of a request that has failed as a whole.
type bulkItem struct {
	Status int
	Error  json.RawMessage
}

func readElasticsearch(a answer, n int) error {
	var body struct {
		bulkItem
		Errors bool
		Items  []map[string]bulkItem
	}
	const valuesPerItem = 32
	err := sink.DecodeJSON(a.Body, n*valuesPerItem, &body)
	switch {
	case a.Err() != nil && indexFault.MatchString(body.cause()):
		return a.mendable()
	case a.Err() != nil:
		return a.judge()
	case err != nil:
		return sink.Doubtful(fmt.Errorf("the answer of the server cannot be read: %w", err))
	case !body.Errors && !bytes.Contains(a.Body, []byte(`"error":`)):
		return nil
	case len(body.Items) != n:
		return sink.Doubtful(fmt.Errorf("expected %d items in the answer: %.500s", n, a.Body))
	}
	results := make(sink.Results, n)
	for i, item := range body.Items {
		results[i] = item["create"].result(a)
	}
	return results.Err()
}

// cause returns the type and the reason of the error.
func (b bulkItem) cause() string {
	var e struct{ Type, Reason string }
	_ = json.Unmarshal(b.Error, &e) // without them the status tells
	return e.Type + ": " + e.Reason
}

var (
	indexFault = lazyregexp.New(`^(index_closed|index_not_found|cluster_block)_exception:|` +
		`^(validation|illegal_argument)_exception: (Validation Failed: 1: this action would add|` +
		`no write index|pipeline with id)`)
	documentFault = lazyregexp.New(
		`^(mapper_parsing|document_parsing|strict_dynamic_mapping|invalid_index_name)_exception:|` +
			`^illegal_argument_exception: (mapper \[|Document contains)`)
)

// result returns the error of a document in an answer.
func (b bulkItem) result(a answer) error {
	a.Status, a.Body = b.Status, b.Error
	switch cause := b.cause(); {
	case slices.Contains([]int{http.StatusOK, http.StatusCreated, http.StatusConflict}, b.Status):
		return nil // with a conflict it has the document already
	case b.Status == http.StatusNotFound, indexFault.MatchString(cause):
		return a.mendable()
	case documentFault.MatchString(cause):
		return sink.Permanent(a.Err())
	case b.Status <= http.StatusBadRequest:
		return sink.Doubtful(fmt.Errorf("the server responded %d: %.500s", b.Status, b.Error))
	}
	return a.judge()
}
