package unio

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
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

// subscriber connects an anonymous client with a persistent session, and subscribes.
func (p plant) subscriber(id, filter string, qos mqtt.SubscribeOptions) *servertest.Client {
	login := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	login.Properties.SetSessionExpiry(3600)
	c := servertest.MustConnect(p.T, p.Addrs()[0], login)
	c.Subscribe(filter, qos)
	return c
}

func (p plant) loginAnn(will *mqtt.Will) *servertest.Client {
	return servertest.MustConnect(p.T, p.Addrs()[0], mqtt.Connect{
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
	p := newPlant(t, "message_sender true", "delayed_messages true", "persistence true",
		"persistence_location "+t.TempDir(),
		fileOption(t, "password_file", "ann:"+servertest.SecretHash))
	live, queued := p.subscriber("live", "#", 0), p.subscriber("queued", "#", 1)
	const fromAnn = "[{own kept} {sender-clientid phone} {sender-username ann}]"
	ann := p.loginAnn(&mqtt.Will{Topic: "will", QoS: 1, Properties: forged()})
	for _, name := range []string{"plain", "retained", "$delayed/1/later"} {
		code := ann.PublishPacket(mqtt.Publish{
			Topic: []byte(name), Payload: []byte("x"), QoS: 1, Retain: name == "retained",
			Properties: forged(),
		})
		p.equal(name, code, mqtt.Success)
	}
	for _, name := range []string{"plain", "retained", "later"} {
		p.getsFrom(live, name, fromAnn)
		p.getsFrom(queued, name, fromAnn)
	}
	ann.Send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	p.getsFrom(live, "will", fromAnn)
	p.getsFrom(p.subscriber("late", "retained", 1), "retained", fromAnn)
}

func TestAUserNameThatNobodyHasVerifiedIsNotToldAsTheSender(t *testing.T) {
	t.Parallel()
	p := newPlant(t, "message_sender true")
	c := p.subscriber("reader", "#", 1)
	claim := mqtt.Publish{Topic: []byte("claim"), QoS: 1, Properties: forged()}
	p.equal("PUBACK", p.join("ann").PublishPacket(claim), mqtt.Success)
	p.getsFrom(c, "claim", "[{own kept} {sender-clientid ann}]")
	p.equal("error", p.Broker().Publish(&store.Message{
		Topic: "program", Properties: new(forged()).AppendForwarded(nil),
	}), nil)
	p.getsFrom(c, "program", "[{own kept}]")
}
