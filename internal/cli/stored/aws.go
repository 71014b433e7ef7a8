package stored

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/migrate/awsiot"
)

// awsFlags are the flags of unio migrate that only --from aws has.
type awsFlags struct {
	// flags is the set of these flags alone.
	flags *pflag.FlagSet

	keyFile, region, profile string
	controlURL, dataURL      string
	only                     []string
	delete                   bool
}

// addTo adds the flags to a command.
func (a *awsFlags) addTo(cmd *cobra.Command) {
	a.flags = pflag.NewFlagSet("aws", pflag.ContinueOnError)
	a.flags.SortFlags = false
	a.flags.StringVar(&a.keyFile, "key", "",
		"with aws: a `FILE` with the output of 'unio thing key add --admin'")
	a.flags.StringVar(&a.region, "region", "", "with aws: the `REGION`, if it is not the profile's")
	a.flags.StringVar(&a.profile, "profile", "", "with aws: the profile of the aws CLI, by `NAME`")
	a.flags.StringVar(&a.controlURL, "endpoint-url", "", "with aws: another `URL` for AWS's APIs")
	a.flags.StringVar(&a.dataURL, "data-endpoint-url", "", "with aws: another `URL` for iot-data")
	a.flags.StringSliceVar(&a.only, "only", nil,
		"with aws: copy only these `KINDS`, such as shadows")
	a.flags.BoolVar(&a.delete, "delete", false, "with aws: delete in Unio what AWS does not have")
	cmd.Flags().AddFlagSet(a.flags)
}

// given returns the name of one of the flags that the command line has, or "".
func (a *awsFlags) given() (name string) {
	a.flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			name = f.Name
		}
	})
	return name
}

// isFromAWS reports whether --from names AWS. A configuration file can have the same name.
func (m *migration) isFromAWS() bool {
	info, err := os.Stat(m.configFile)
	isFile := err == nil && !info.IsDir()
	return m.configFile == "aws" && (!isFile || m.to != "")
}

// copyFromAWS is unio migrate --from aws.
func (m *migration) copyFromAWS(cmd *cobra.Command, args []string) error {
	if err := m.checkAWSFlags(args); err != nil {
		return exit.Usage(exit.Invalid, err)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	to, err := m.unioEndpoint()
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	from, err := m.aws.endpoint(ctx)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "From %s to %s.\n", from.Control, to.Control)
	display := newAWSDisplay(out, cmd.ErrOrStderr())
	report, err := awsiot.Run(ctx, awsiot.Options{
		From: from, To: to, Only: m.aws.only, DryRun: m.dryRun, Replace: m.replace,
		Delete: m.aws.delete, Folder: ".", Note: display.note, Progress: display.progress,
	})
	display.line.Clear()
	if display.kind == "" {
		return exit.Failed(err)
	}
	fmt.Fprintln(out)
	if err := report.Write(out); err != nil {
		return err
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	return m.concludeAWS(out, report, err)
}

// checkAWSFlags returns an error for flags that are missing, or have no use with --from aws.
func (m *migration) checkAWSFlags(args []string) error {
	if m.source != "" || m.folder != "" || len(m.filters) > 0 || len(args) > 0 {
		return errors.New("--from aws takes no --db, --store, --topic or FILE")
	}
	if m.to == "" || m.aws.keyFile == "" {
		return errors.New("--from aws needs --to with the URL of a listener that serves AWS's " +
			"API, and --key with a file that has the output of 'unio thing key add NAME --admin'")
	}
	for _, flag := range [][2]string{
		{"to", m.to}, {"endpoint-url", m.aws.controlURL}, {"data-endpoint-url", m.aws.dataURL},
	} {
		u, err := url.Parse(cmp.Or(flag[1], "https://host"))
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
			return fmt.Errorf("--%s: expected a URL such as https://HOST:PORT, not %q",
				flag[0], flag[1])
		}
	}
	for _, kind := range m.aws.only {
		if !slices.Contains(awsiot.Kinds(), kind) {
			return fmt.Errorf("--only: expected some of %s, not %q",
				strings.Join(awsiot.Kinds(), ", "), kind)
		}
	}
	return nil
}

// concludeAWS says what the user should do next, and returns the result of the command.
func (m *migration) concludeAWS(out io.Writer, report *awsiot.Report, err error) error {
	if err != nil && m.dryRun {
		return exit.Failed(err)
	}
	if err != nil {
		return exit.Failed(fmt.Errorf("%w; the same command resumes from here", err))
	}
	fmt.Fprintln(out)
	if m.dryRun {
		fmt.Fprintln(out, "Nothing was written.")
	}
	if report.OnlyInUnio() > 0 {
		fmt.Fprintln(out, "What only Unio has stays in force, even if it was deleted in AWS. "+
			"--delete removes it.")
	}
	if n := report.Resumed(); n > 0 {
		fmt.Fprintf(out, "%d objects are as the interrupted run has copied them, and may have "+
			"changed since. Run the command again before the switch.\n", n)
	}
	if n := report.Left(); n > 0 {
		return exit.With(exit.Invalid, fmt.Errorf("%d left: see the lines that begin with Left", n))
	}
	if !m.dryRun && report.Resumed() == 0 {
		fmt.Fprintln(out, "Nothing was left. Run the command again to copy later changes.")
	}
	return nil
}

// keepConnections lets each of the migration's workers keep its connection.
func keepConnections(t *http.Transport) { t.MaxIdleConnsPerHost = 2 * awsiot.Workers }

func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// keyLine matches the two variables in the output of 'unio thing key add'.
var keyLine = lazyregexp.New(
	`(?m)^[^#\n]*\bAWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY) *= *["']?([^\s"']+)`)

// unioEndpoint returns the side that is written to.
func (m *migration) unioEndpoint() (e awsiot.Endpoint, _ error) {
	const maxFile = 1 << 20
	text, err := files.Read(m.aws.keyFile, maxFile)
	if err != nil {
		return e, fmt.Errorf("--key: %w", err)
	}
	key := make(map[string]string)
	for _, match := range keyLine.FindAllStringSubmatch(string(text), -1) {
		key[match[1]] = match[2]
	}
	if len(key) < 2 {
		return e, fmt.Errorf("--key: %s: expected AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, as "+
			"'unio thing key add NAME --admin' prints them, in UTF-8", m.aws.keyFile)
	}
	if key["ACCESS_KEY_ID"] == os.Getenv("AWS_ACCESS_KEY_ID") && m.aws.profile == "" {
		return e, errors.New("AWS_ACCESS_KEY_ID has Unio's key, but must have that of AWS: use a " +
			"shell that has not read the file of --key")
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	keepConnections(transport)
	if m.caFile != "" {
		pem, err := files.Read(m.caFile, maxFile)
		if err != nil {
			return e, fmt.Errorf("--cafile: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return e, fmt.Errorf("--cafile: %s: expected certificates in PEM", m.caFile)
		}
	}
	return awsiot.Endpoint{
		Name: awsiot.Unio, Control: m.to, Data: m.to, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider(key["ACCESS_KEY_ID"],
			key["SECRET_ACCESS_KEY"], ""),
		HTTP: &http.Client{Transport: transport, CheckRedirect: refuseRedirect},
	}, nil
}

// endpoint returns the side that is read. It finds the credentials, the region and the URLs as the
// aws CLI does.
func (a *awsFlags) endpoint(ctx context.Context) (e awsiot.Endpoint, _ error) {
	client := awshttp.NewBuildableClient().WithTransportOptions(keepConnections)
	cfg, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithRegion(a.region),
		awsconfig.WithSharedConfigProfile(a.profile), awsconfig.WithHTTPClient(client))
	if err != nil {
		return e, fmt.Errorf("the configuration of AWS: %w", err)
	}
	if cfg.Region == "" {
		return e, errors.New("expected the region of the fleet: give --region, or set AWS_REGION")
	}
	otherURL := cmp.Or(a.controlURL, os.Getenv("AWS_ENDPOINT_URL_IOT"))
	if otherURL == "" && cfg.BaseEndpoint != nil {
		otherURL = *cfg.BaseEndpoint
	}
	usualURL := "https://" + sigv4.Host("iot", cfg.Region)
	return awsiot.Endpoint{
		Name: awsiot.AWS, Control: cmp.Or(otherURL, usualURL),
		Data:   cmp.Or(a.dataURL, os.Getenv("AWS_ENDPOINT_URL_IOT_DATA_PLANE"), otherURL),
		Region: cfg.Region, Credentials: cfg.Credentials, HTTP: cfg.HTTPClient,
	}, nil
}
