package flowfile

import (
	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// logTables are the streams and queues as TOML has them.
type logTables struct {
	Streams map[string]toml.Primitive `toml:"stream"`
	Queues  map[string]toml.Primitive `toml:"queue"`
}

// ParseLogs reads only the streams and queues of a file. The error is a [mistake.Errors].
func ParseLogs(name string, text []byte) (logspec.Logs, error) {
	var tables logTables
	meta, err := toml.Decode(string(text), &tables)
	if err != nil {
		return logspec.Logs{}, mistake.Errors{syntaxMistake(name, err)}
	}
	r := reader{name: name, lines: findLines(string(text)), meta: &meta}
	logs := r.logs(tables)
	if r.mistakes != nil {
		r.mistakes.Sort()
		return logspec.Logs{}, r.mistakes
	}
	return logs, nil
}

func (r *reader) logs(tables logTables) logspec.Logs {
	all := logspec.Logs{
		Streams: make(map[string]logspec.StreamDefinition),
		Queues:  make(map[string]logspec.QueueDefinition),
	}
	for name, options := range tables.Streams {
		var d logspec.StreamDefinition
		r.log("stream", name, options, &d)
		all.Streams[name] = d
	}
	for name, options := range tables.Queues {
		var d logspec.QueueDefinition
		r.log("queue", name, options, &d)
		all.Queues[name] = d
	}
	return all
}

// log reads the table of a stream or a queue.
func (r *reader) log(
	kind, name string, options toml.Primitive, to interface{ Complete() []*logspec.KeyError },
) {
	t := r.table(kind+"."+name, nil, options)
	defer t.end()
	if err := logspec.CheckLogName(name); err != nil {
		t.Wrong("", "%v", err)
	}
	if !t.Decode(to) {
		return
	}
	for _, wrong := range to.Complete() {
		t.Wrong(wrong.Key, "%v", wrong.Err)
	}
}
