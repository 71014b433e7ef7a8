package unio

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// forged returns properties with which a publisher claims to be someone else.
func forged() (p mqtt.Properties) {
	p.AddUser("sender-clientid", "boss")
	p.AddUser("own", "kept")
	p.AddUser("Sender-Username", "boss")
	return p
}

// senderPlant has a listener that does not check user names, and then one with the user ann.
func senderPlant(t *testing.T) plant {
	t.Helper()
	cfg := servertest.Configure(t, "per_listener_settings true", "message_sender true",
		"persistence true", "persistence_location "+t.TempDir(), "delayed_messages true",
		"allow_anonymous true", "listener 0 "+filepath.Join(testenv.ShortDir(t), "second"),
		fileOption(t, "password_file", "ann:"+servertest.SecretHash))
	return plant{t, start(t, cfg, nil)}
}

func (p plant) loginAnn(will *mqtt.Will) *servertest.Client {
	return servertest.MustConnect(p.T, p.Addrs()[1], mqtt.Connect{
		Version: mqtt.V5, ClientID: "phone", Username: "ann", HasUsername: true,
		Password: []byte("secret"), HasPassword: true, Will: will,
	})
}

func (p plant) getsFrom(c *servertest.Client, topic, want string) {
	p.Helper()
	p.equal(topic, fmt.Sprintf("%s", p.gets(c, topic+" ").Properties.User), want)
}

func TestSubscribersGetTheTrueSenderOnEveryPath(t *testing.T) {
	t.Parallel()
	p := senderPlant(t)
	live, queued := p.join("live"), p.join("stored")
	live.Subscribe("#", 0)
	queued.Subscribe("#", 1)
	const fromAnn = "[{own kept} {sender-clientid phone} {sender-username ann}]"
	ann := p.loginAnn(&mqtt.Will{Topic: "will", QoS: 1, Properties: forged()})
	for _, name := range []string{"plain", "retained", "$delayed/1/later"} {
		ann.PublishPacket(mqtt.Publish{
			Topic: []byte(name), Payload: []byte("x"), QoS: 1, Retain: name == "retained",
			Properties: forged(),
		})
	}
	for _, name := range []string{"plain", "retained", "later"} {
		p.getsFrom(live, name, fromAnn)
		p.getsFrom(queued, name, fromAnn)
	}
	ann.Send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	p.getsFrom(live, "will", fromAnn)
	late := p.join("late")
	late.Subscribe("retained", 1)
	p.getsFrom(late, "retained", fromAnn)
}

func TestAUserNameThatNobodyHasVerifiedIsNotToldAsTheSender(t *testing.T) {
	t.Parallel()
	p := senderPlant(t)
	c := p.join("reader")
	c.Subscribe("#", 1)
	p.join("ann").PublishPacket(mqtt.Publish{Topic: []byte("claim"), QoS: 1, Properties: forged()})
	p.getsFrom(c, "claim", "[{own kept} {sender-clientid ann}]")
	p.equal("error", p.Broker().Publish(&store.Message{
		Topic: "program", Properties: new(forged()).AppendForwarded(nil),
	}), nil)
	p.getsFrom(c, "program", "[{own kept}]")
}
