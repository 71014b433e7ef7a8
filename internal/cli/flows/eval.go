package flows

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// evaluation is one call of "unio flow eval".
type evaluation struct {
	message  lang.Message
	payload  string
	file     string
	profile  string
	template string
	asJSON   bool
}

func evalCommand() *cobra.Command {
	var ev evaluation
	cmd := &cobra.Command{
		Use:   "eval SQL [-t TOPIC] [-m PAYLOAD | -f FILE] [--profile aws] [--template TEXT]",
		Short: "Apply a statement or an expression to a message",
		Long: `Eval applies a statement to one message and prints each result as a line of JSON. If
there is none, it explains why. Without -t, the message gets a topic that matches FROM.

SQL can also be a single expression, such as "upper('a')".

The exit status is 0 if there is a result, 1 if there is none, and 3 if the statement is
invalid.`,
		Example: `  unio flow eval 'SELECT payload.t AS t FROM "a/#" WHERE t > 30' -t a/b -m '{"t": 31}'
  unio flow eval "SELECT t AS temp FROM 'a/#'" --profile aws -m '{"t": 31}'
  unio flow eval "format_date('second', 'Z', '%Y-%m-%d', 1700000000)"`,
		Args: exit.Arguments("SQL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return ev.run(args[0], cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVarP(&ev.message.Topic, "topic", "t", "", "the `TOPIC` of the message")
	fs.StringVarP(&ev.payload, "message", "m", "", "the `PAYLOAD` of the message")
	fs.StringVarP(&ev.file, "file", "f", "", "read the payload from `FILE`; - is standard input")
	fs.StringVar(&ev.profile, "profile", "", "give the results of another `PROFILE`: emqx or aws")
	fs.StringVar(&ev.template, "template", "",
		"print `TEXT` with its placeholders, such as ${payload.temp}, instead of JSON")
	fs.StringVarP(&ev.message.ClientID, "id", "i", "", "the client `ID` of the publisher")
	fs.StringVarP(&ev.message.Username, "username", "u", "", "the username of the publisher: "+
		"`NAME`")
	fs.Uint8VarP(&ev.message.QoS, "qos", "q", 0, "the `QOS` of the message")
	fs.BoolVarP(&ev.message.Retain, "retain", "r", false, "set the message's retain flag")
	jsonout.AddFlag(cmd, &ev.asJSON)
	return cmd
}

func (ev *evaluation) run(sql string, stdin io.Reader, out, warn io.Writer) error {
	if ev.asJSON && ev.template != "" {
		return exit.Usage(exit.Invalid, errors.New("expected only one of --json and --template"))
	}
	profile, err := syntax.ParseProfile(ev.profile)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	m := &ev.message
	m.ID, m.Timestamp, m.Payload = "0", time.Now(), []byte(ev.payload)
	m.Peer = netip.MustParseAddr("127.0.0.1")
	if ev.file != "" {
		if m.Payload, err = readAll(ev.file, stdin); err != nil {
			return exit.With(exit.Invalid, err)
		}
	}
	if !syntax.IsStatement(sql) {
		return ev.expression(sql, profile, out, warn)
	}
	s, err := lang.Parse(sql, profile)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	for _, doubt := range s.Warnings() {
		fmt.Fprintln(warn, "Warning:", doubt)
	}
	return ev.statement(s, out)
}

func (ev *evaluation) expression(text string, profile lang.Profile, out, warn io.Writer) error {
	x, err := lang.ParseExpression(text, profile)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	v, err := x.Eval(&ev.message)
	if err != nil {
		return exit.With(exit.Failure, err)
	}
	if v.Kind() == value.Undefined {
		if ev.asJSON { // JSON has no such value, so there is no record.
			out = warn
		}
		fmt.Fprintln(out, "undefined")
		return nil
	}
	line, err := v.AppendJSON(nil)
	if err != nil {
		return exit.With(exit.Failure, err)
	}
	fmt.Fprintf(out, "%s\n", line)
	return nil
}

func (ev *evaluation) statement(s *lang.Statement, out io.Writer) error {
	m := &ev.message
	if m.Topic == "" {
		m.Topic = strings.NewReplacer("/#", "", "#", "topic", "+", "level").Replace(s.Topics()[0])
	}
	if !s.Takes(m.Topic) {
		return exit.With(exit.Failure, fmt.Errorf("no result: FROM matches %s, not the topic %s",
			strings.Join(s.Topics(), " and "), m.Topic))
	}
	m.ReadEvent()
	if matches, err := s.Check(m); err != nil {
		return exit.With(exit.Failure, fmt.Errorf("no result: the WHERE condition: %w", err))
	} else if !matches {
		return exit.With(
			exit.Failure,
			fmt.Errorf("no result: the WHERE condition is not met%s",
				ev.hint()),
		)
	}
	write, err := ev.writer(s)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	results := 0
	err = s.Run(m, func(o lang.Output) error {
		line, err := write(nil, o)
		if err == nil {
			results++
			_, err = fmt.Fprintf(out, "%s\n", line)
		}
		return err
	})
	if err == nil && results == 0 {
		err = errors.New("FOREACH found no array, or no item that matches INCASE" + ev.hint())
	}
	if err != nil {
		return exit.With(exit.Failure, fmt.Errorf("no result: %w", err))
	}
	return nil
}

// writer returns what turns a result into text.
func (ev *evaluation) writer(
	s *lang.Statement,
) (func(dst []byte, o lang.Output) ([]byte, error), error) {
	if ev.template == "" {
		return func(dst []byte, o lang.Output) ([]byte, error) { return o.AppendJSON(dst) }, nil
	}
	t, err := s.ParseTemplate(ev.template)
	if err != nil {
		return nil, fmt.Errorf("the template: %w", err)
	}
	return t.Append, nil
}

// hint tells that the payload is not JSON, which often is why there is no result.
func (ev *evaluation) hint() string {
	if _, err := new(value.Budget).ParsePayload(string(ev.message.Payload)); err != nil {
		return fmt.Sprintf("; the payload is not JSON: %v", err)
	}
	return ""
}
