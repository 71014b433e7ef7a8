package cert

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
)

// listed describes a certificate of the folder.
type listed struct {
	Name     string    `json:"name"` // The name of its file, without .crt.
	Kind     string    `json:"kind"` // ca, server or client
	Names    []string  `json:"names"`
	NotAfter time.Time `json:"not_after"`
}

func (c *call) listCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:                   "list [-d FOLDER]",
		Short:                 "List the certificates, with their names and expiry dates",
		Args:                  exit.NoArguments,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, readErr := c.dir.list()
			if len(all) == 0 && readErr != nil {
				return exit.Failed(readErr)
			}
			printErr := printList(cmd.OutOrStdout(), all, asJSON)
			return exit.Failed(errors.Join(readErr, printErr))
		},
	}
	jsonout.AddFlag(cmd, &asJSON)
	return cmd
}

// list returns the certificates that it can read, and the errors of the others. It reads no key.
func (f folder) list() ([]listed, error) {
	entries, err := os.ReadDir(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no directory %s: --dir names the one with the certificates", f)
	}
	if err != nil {
		return nil, err
	}
	var all []listed
	var errs []error
	for _, entry := range entries {
		name, isCertificate := strings.CutSuffix(entry.Name(), ".crt")
		if !isCertificate {
			continue
		}
		cert, err := f.certificate(name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		all = append(all, describe(name, cert))
	}
	return all, errors.Join(errs...)
}

// certificate reads the first certificate of a file.
func (f folder) certificate(name string) (*x509.Certificate, error) {
	text, err := os.ReadFile(f.crt(name))
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s: expected a certificate in PEM", f.crt(name))
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.crt(name), err)
	}
	return cert, nil
}

func describe(name string, cert *x509.Certificate) listed {
	l := listed{
		Name: name, Kind: "server", Names: namesOf(cert), NotAfter: cert.NotAfter,
	}
	if len(l.Names) == 0 {
		l.Names = []string{cert.Subject.CommonName}
	}
	switch {
	case cert.IsCA:
		l.Kind = authority
	case slices.Equal(cert.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}):
		l.Kind = "client"
	}
	return l
}

func printList(w io.Writer, all []listed, asJSON bool) error {
	if asJSON {
		for _, l := range all {
			if err := jsonout.Write(w, l); err != nil {
				return err
			}
		}
		return nil
	}
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, "None.")
		return err
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tKIND\tVALID UNTIL\tFOR")
	for _, l := range all {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", printable(l.Name), l.Kind,
			l.NotAfter.UTC().Format(time.DateOnly), printable(strings.Join(l.Names, ", ")))
	}
	return table.Flush()
}

// printable quotes a text that has control characters, as the name in a foreign certificate may.
func printable(text string) string {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}
