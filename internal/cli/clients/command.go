// Package clients implements the commands that connect to a broker as clients. The commands pub,
// sub, rr and ctrl have the options, texts and exit statuses of Mosquitto's tools. The command
// bench has the same TLS options.
package clients

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/mqtt"
)

// Commands returns the commands pub, sub, rr, ctrl and bench. Their flag --version prints the
// version.
func Commands(version string) []*cobra.Command {
	return []*cobra.Command{
		clientCommand(toolPub, version, "Publish messages, as mosquitto_pub does", runPub),
		clientCommand(toolSub, version, "Subscribe and print messages, as mosquitto_sub does",
			runSub),
		clientCommand(toolRR, version,
			"Publish a request and print the response, as mosquitto_rr does", runRR),
		clientCommand(toolCtrl, version,
			"Administer a broker through $CONTROL topics, as mosquitto_ctrl does", runCtrl),
		benchCommand(),
	}
}

// toolRun does the work of a tool, after its options have been read.
type toolRun func(ctx context.Context, c *clientConfig, s streams) error

// streams are standard input, and standard output and error.
type streams struct {
	in  io.Reader
	out *output
}

// clientCommand returns the command of a tool. It can also be called by the name of Mosquitto's
// tool.
func clientCommand(t tool, version, short string, run toolRun) *cobra.Command {
	cmd := &cobra.Command{
		Use:                t.word() + " [OPTION...]",
		Aliases:            []string{t.linkName()},
		Short:              short,
		Example:            t.example(),
		DisableFlagParsing: true, // argv.go parses the flags; -h is the host, not help

		DisableFlagsInUseLine: true,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c := newClientConfig(t, "unio "+t.word())
		if cmd.CalledAs() == t.linkName() {
			c.name = t.linkName()
		}
		stdout, stderr := cmd.OutOrStdout(), cmd.ErrOrStderr()
		err := c.parse(args)
		switch {
		case c.help:
			c.usage(stdout)
			return c.afterInformation()
		case c.showVersion:
			fmt.Fprintf(stdout, "%s version %s\n", c.name, version)
			return c.afterInformation()
		}
		if err == nil {
			err = c.check()
		}
		if err == nil {
			ctx := cmd.Context()
			if ctx == nil {
				ctx = context.Background()
			}
			err = run(ctx, c, streams{cmd.InOrStdin(), newOutput(stdout, stderr, c.quiet)})
		}
		return c.conclude(err, stderr)
	}
	// Only the man page and the completion of the shell use these flags.
	cmd.Flags().AddFlagSet(newClientConfig(t, t.word()).flagSet())
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		newClientConfig(t, "unio "+t.word()).usage(cmd.OutOrStdout())
	})
	return cmd
}

// afterInformation returns the exit status of --help and --version as an error. It is 0. But when
// the tool is called by the name of Mosquitto's tool it is 1, as with Mosquitto: scripts may rely
// on it.
func (c *clientConfig) afterInformation() error {
	if c.name == c.tool.linkName() {
		return exit.Reported(exit.Failure)
	}
	return nil
}

// usage prints the help.
func (c *clientConfig) usage(w io.Writer) {
	var what, synopsis string
	switch c.tool {
	case toolPub:
		what = "publishes one or more messages and exits."
		synopsis = "{-t TOPIC | -L URL} {-m MESSAGE | -f FILE | -s | -l | -n} [OPTION...]"
	case toolSub:
		what = "subscribes to topics and prints the messages that it receives."
		synopsis = "{-t TOPIC... | -U TOPIC... | -L URL} [OPTION...]"
	case toolCtrl:
		what = "administers a broker through its $CONTROL topics."
		synopsis = "[OPTION...] MODULE COMMAND [ARGUMENT...]\n\n" + ctrlHelp()
	default:
		what = "publishes a request and prints the first response."
		synopsis = "{-t TOPIC | -L URL} -e TOPIC {-m MESSAGE | -f FILE | -s | -n} [OPTION...]"
	}
	// The switches of Mosquitto's tools take no value. The spaces keep the columns aligned.
	const switchValue = "[=true|false]"
	options := strings.ReplaceAll(c.flagSet().FlagUsages(), switchValue,
		strings.Repeat(" ", len(switchValue)))
	fmt.Fprintf(w, "%s %s\n\nUsage: %s %s\n\nOptions (defaults in parentheses):\n%s",
		c.name, what, c.name, synopsis, options)
	if c.name != c.tool.linkName() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", terminal.Examples(c.tool.example()))
	}
}

// example returns the examples in the help of a tool.
func (t tool) example() string {
	switch t {
	case toolPub:
		return `  unio pub -t rooms/kitchen/temp -m 21.5
  unio pub -h broker.lan -u ann -P secret -q 1 -r -t doors/front -m open`
	case toolSub:
		return `  unio sub -v -t 'rooms/#'
  unio sub -h broker.lan -u ann -P secret -t 'doors/+' -F %j  # JSON lines`
	case toolCtrl:
		return "  unio ctrl -u admin dynsec listClients"
	default:
		return "  unio rr -t lamp/get -e lamp/answer -m state -W 5"
	}
}

// check returns an error for options that contradict each other. It also loads the file of -f.
func (c *clientConfig) check() error {
	if err := c.checkWill(); err != nil {
		return err
	}
	if err := c.tls.check(); err != nil || c.tool == toolCtrl {
		return err
	}
	if err := c.checkSession(); err != nil {
		return err
	}
	if err := c.loadPayload(); err != nil {
		return err
	}
	switch c.tool {
	case toolPub:
		if len(c.topics) == 0 && !c.aliased() || c.payload == payloadNone {
			return badUsage("Both topic and message must be supplied.")
		}
	case toolSub:
		switch {
		case len(c.topics) == 0 && len(c.unsubscribe) == 0:
			return badUsage("You must specify a topic to subscribe to.")
		case c.noRetained && c.retainedOnly:
			return &plainError{
				status: exit.Failure,
				text:   "\nError: Combining '-R' and '--retained-only' makes no sense.\n",
			}
		}
	default:
		if len(c.topics) == 0 || c.response == "" || c.payload == payloadNone {
			return badUsage("All of topic, message, and response topic must be supplied.")
		}
	}
	return c.checkProperties()
}

// aliased reports whether the message has a topic alias, which can replace the topic.
func (c *clientConfig) aliased() bool {
	l := c.props["publish"]
	return l != nil && l.Has(mqtt.PropTopicAlias)
}

func (c *clientConfig) checkWill() error {
	switch {
	case c.willSet.topic:
	case c.willSet.payload:
		return badUsage("Will payload given, but no will topic given.")
	case c.willSet.retain:
		return badUsage("Will retain given, but no will topic given.")
	}
	return nil
}

func (c *clientConfig) checkSession() error {
	if c.idGiven && c.id == "" {
		if c.tool == toolPub {
			return failed("Error: Invalid id.")
		}
		return failed("Error: Invalid id and/or clean_session.")
	}
	if c.unclean && !c.idGiven && c.idPrefix == "" {
		return badUsage("You must provide a client id if you are using the -c option.")
	}
	if c.version == mqtt.V5 && c.expiry != nil && *c.expiry == most32 && !c.idGiven {
		return badUsage(
			"You must provide a client id if you are using an infinite session expiry interval.")
	}
	if c.version != mqtt.V5 && c.password != nil && c.username == nil { // [MQTT-3.1.2-22]
		return failed("Error: Problem setting username and/or password.")
	}
	return nil
}

// checkProperties returns an error for properties that the specification forbids.
func (c *clientConfig) checkProperties() error {
	connect := c.props["connect"]
	_, given := c.sessionExpiry()
	if given && connect != nil && connect.Has(mqtt.PropSessionExpiry) {
		return badUsageOf("Error in CONNECT properties: Duplicate property in property list")
	}
	publish := c.props["publish"]
	if c.tool == toolRR && publish != nil && publish.Has(mqtt.PropResponseTopic) {
		return badUsageOf("Error in PUBLISH properties: Duplicate response topic.")
	}
	for _, command := range []struct{ word, name string }{
		{"connect", "CONNECT"},
		{"publish", "PUBLISH"},
		{"subscribe", "SUBSCRIBE"},
		{"unsubscribe", "UNSUBSCRIBE"},
		{"disconnect", "DISCONNECT"},
		{"will", "Will"},
	} {
		if l := c.props[command.word]; l != nil {
			if err := l.check(); err != nil {
				return badUsageOf("Error in %s properties: %v", command.name, err)
			}
		}
	}
	return nil
}

// badUsageOf is like badUsage, but its text need not begin with "Error: ".
func badUsageOf(f string, args ...any) error { return &usageError{fmt.Sprintf(f, args...) + "\n"} }

// loadPayload reads the file that -f names.
func (c *clientConfig) loadPayload() error {
	if c.payload != payloadFile {
		return nil
	}
	text, err := os.ReadFile(c.file)
	if err != nil {
		return failed("Error: Unable to open file \"%s\".\nError loading input file \"%s\".",
			c.file, c.file)
	}
	if len(text) > mqtt.MaxPacketSize {
		return failed("Error: File must be less than %d bytes.\n\nError loading input file \"%s\".",
			mqtt.MaxPacketSize, c.file)
	}
	c.text = text
	return nil
}

// readPayload reads the message from standard input if -s asks for it.
func (c *clientConfig) readPayload(in io.Reader) error {
	if c.payload != payloadStdin {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(in, mqtt.MaxPacketSize+1))
	switch {
	case err != nil:
		return failed("Error loading input from stdin.")
	case len(text) > mqtt.MaxPacketSize:
		return failed(
			"Error: Message length must be less than %d bytes.\n\nError loading input from stdin.",
			mqtt.MaxPacketSize)
	case len(text) == 0:
		return failed("Error: Zero length input.\nError loading input from stdin.")
	}
	c.text = text
	return nil
}
