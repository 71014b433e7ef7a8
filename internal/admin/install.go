package admin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// An Installer gives a broker without a configuration its first one. Its errors are for operators.
type Installer interface {
	// Plan returns what Install would do, or why it cannot. Remote is set even then.
	Plan() (SetupPlan, error)
	// Install writes the files, and replaces none. After an error it leaves nothing behind.
	Install(SetupPlan, SetupChoices) error
	// Restart makes the broker go on with the files. It does not wait for that.
	Restart()
}

// SetupPlan says what setting up a broker does. The request has no influence on it.
type SetupPlan struct {
	Folder  string `json:"folder" doc:"gets unio.conf, certs and data"`
	Command string `json:"command" doc:"starts the broker with these files; empty in a container"`
	Port    uint16 `json:"port" doc:"for MQTT"`
	TLSPort uint16 `json:"tls_port" doc:"for MQTT over TLS"`

	ServiceCommand string `json:"service_command,omitempty" doc:"makes the broker a service, if the host has systemd"`
	ConsoleURL     string `json:"console_url,omitempty" doc:"where the console is if it is opened to the network"`
	Remote         bool   `json:"remote,omitempty" doc:"the setup is offered on the network, at console_url"`
}

// SetupChoices are the answers of the person who sets up a broker.
type SetupChoices struct {
	Operator string // the name of the first admin
	Password *auth.Hash
	Network  bool // Devices on other hosts may connect.
	Console  bool // Browsers on other hosts may open the console.
}

// ProxyHeaders show that a request has only its last hop on this host. The type is exported
// because huma ignores other embedded ones.
type ProxyHeaders struct {
	ForwardedFor string `header:"X-Forwarded-For" hidden:"true"`
	Forwarded    string `header:"Forwarded" hidden:"true"`
}

type planRequest struct {
	ProxyHeaders
	Body struct {
		Token string `json:"token" maxLength:"100"`
	}
}

type installRequest struct {
	ProxyHeaders
	Body struct {
		Token    string `json:"token" maxLength:"100"`
		Name     string `json:"name" minLength:"1" maxLength:"1000"`
		Password string `json:"password" minLength:"8" maxLength:"1000"`
		Network  bool   `json:"network,omitempty" doc:"accept devices from other hosts"`
		Console  bool   `json:"console,omitempty" doc:"serve the console to other hosts, over TLS"`
	}
}

// installed has no body, so that it is complete before the broker restarts. Its session ends with
// the restart, which shows a browser when to log in.
type installed struct {
	SetCookie http.Cookie `header:"Set-Cookie"`
}

func (a *API) addInstallation() {
	const tag = "Authentication"
	Add(a, public, Describe(http.MethodPost, "/setup/plan", "setup-plan", tag,
		"Say what setting up a broker without a configuration would do"),
		func(ctx context.Context, in *planRequest) (*struct{ Body SetupPlan }, error) {
			Unrecorded(ctx)
			plan, err := a.setupPlan(ctx, in.ProxyHeaders, in.Body.Token)
			if err != nil {
				return nil, err
			}
			return &struct{ Body SetupPlan }{plan}, nil
		})
	Add(a, public, Describe(http.MethodPost, "/setup/broker", "setup-broker", tag,
		"Write a configuration with the first admin, and restart with it. It needs the token of "+
			"a setup link. Without --remote-setup it works only over loopback"), a.install)
}

// setupPlan returns the plan, or why this request cannot set up the broker.
func (a *API) setupPlan(ctx context.Context, via ProxyHeaders, token string) (SetupPlan, error) {
	if !a.o.Accounts.MaySetUp(token) {
		return SetupPlan{}, accountProblem(accounts.ErrSetup)
	}
	if a.o.Installer == nil || a.o.Installer() == nil {
		return SetupPlan{}, NewProblem(http.StatusConflict, "configured",
			"the broker has a configuration already")
	}
	plan, err := a.o.Installer().Plan()
	peer, isTCP := httpserver.ConnOf(ctx).RemoteAddr().(*net.TCPAddr)
	isLocal := isTCP && peer.IP.IsLoopback() && via == ProxyHeaders{}
	if !isLocal && !plan.Remote {
		return SetupPlan{}, NewProblem(http.StatusForbidden, "not_local",
			"only a browser on the broker's host may do so, directly or through an SSH tunnel")
	}
	if len(a.o.Accounts.Users()) > 0 {
		return SetupPlan{}, cannotSetUp(errors.New("the broker has an operator already. " +
			"'unio init' writes the same files"))
	}
	return plan, cannotSetUp(err)
}

func (a *API) install(ctx context.Context, in *installRequest) (*installed, error) {
	b := &in.Body
	Note(ctx, slog.String("user", b.Name), slog.Bool("network", b.Network),
		slog.Bool("console", b.Console))
	plan, err := a.setupPlan(ctx, in.ProxyHeaders, b.Token)
	if err != nil {
		return nil, err
	}
	Note(ctx, slog.String("folder", plan.Folder))
	if err := auth.CheckName(b.Name); err != nil {
		return nil, Invalid("body.name", err.Error())
	}
	hash, err := a.NewHash(ctx, b.Password)
	if err != nil {
		return nil, err
	}
	installer := a.o.Installer()
	choices := SetupChoices{
		Operator: b.Name, Password: hash, Network: b.Network, Console: b.Console,
	}
	err = a.o.Accounts.SetUpAfter(b.Token, b.Name, hash,
		func() error { return cannotSetUp(installer.Install(plan, choices)) })
	if err != nil {
		return nil, accountProblem(err)
	}
	recordOf(ctx).afterAnswer = installer.Restart
	operator, _ := a.o.Accounts.User(b.Name)
	begun, err := a.begin(ctx, operator)
	if err != nil {
		return nil, err
	}
	return &installed{begun.SetCookie}, nil
}

func cannotSetUp(err error) error {
	if err == nil {
		return nil
	}
	return NewProblem(http.StatusConflict, "cannot_set_up", err.Error())
}
