package flows

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/convert"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

func importCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE...",
		Short: "Convert AWS IoT or EMQX rules to flows",
		Long: `Import reads rules in JSON, and prints a flow file. It accepts the output of "aws iot
get-topic-rule", the files for "aws iot create-topic-rule", and one rule or the list from EMQX's
/api/v5/rules. The FILE - is standard input.

Remaining manual steps, such as adding passwords, are listed on standard error. The exit status
is then 1.`,
		Example: "  aws iot get-topic-rule --rule-name hot | unio flow import - > flows.toml",
		Args:    exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			file := convert.NewFile()
			for _, name := range names {
				text, err := readAll(name, cmd.InOrStdin())
				if err == nil {
					err = file.Read(text)
				}
				if err != nil {
					return exit.With(exit.Invalid, fmt.Errorf("%s: %w", name, err))
				}
			}
			return writeImported(cmd.OutOrStdout(), file)
		},
	}
}

// writeImported prints the file, and returns what is left to do in it.
func writeImported(out io.Writer, file *convert.File) error {
	var text bytes.Buffer
	e := toml.NewEncoder(io.MultiWriter(out, &text))
	e.Indent = ""
	if err := e.Encode(file); err != nil {
		return err
	}
	f, err := flowfile.Parse("output", text.Bytes(), flow.Kinds)
	if err == nil {
		for _, doubt := range f.Warnings {
			file.Left = append(file.Left, doubt)
		}
		f.Close()
	}
	if err := errors.Join(append(file.Left, err)...); err != nil {
		return exit.With(exit.Failure, err)
	}
	return nil
}
