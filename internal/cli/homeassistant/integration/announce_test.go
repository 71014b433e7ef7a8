//go:build unix

package integration

import (
	"net"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// awaitAnnouncements waits until the app provides MQTT, and checks the announced logins.
func (a *app) awaitAnnouncements() {
	a.t.Helper()
	var service, discovery *announcement
	testenv.Until(a.t, "the app is announced", func() bool {
		service, discovery = a.supervisor.announced()
		return service != nil && service.Provider == "unio" && discovery != nil
	})
	a.expectLogin(service.Username, service.Password, true)
	a.expectLogin(discovery.Username, discovery.Password, true)
}

func TestTheServiceIsLeftToABrokerThatRuns(t *testing.T) {
	t.Parallel()
	mosquitto := testenv.Listen(t)
	theirs := &announcement{
		Provider: "core_mosquitto", Host: "127.0.0.1", Port: mosquitto.Addr().(*net.TCPAddr).Port,
	}
	a := install(t)
	a.supervisor.setService(theirs)
	for range 2 { // The first stop must not remove the registration either.
		a.start(`{}`)
		a.Await("the app core_mosquitto provides MQTT")
		if service, discovery := a.supervisor.announced(); service != theirs || discovery != nil {
			t.Fatalf("the service is %+v, and the discovery %+v", service, discovery)
		}
		a.Terminate()
	}
	a.start(`{}`)
	if err := mosquitto.Close(); err != nil {
		t.Fatal(err)
	}
	a.Await("core_mosquitto is registered for MQTT, but does not answer")
	a.awaitAnnouncements()
}

func TestTheServiceIsRegisteredForAsLongAsTheAppRuns(t *testing.T) {
	t.Parallel()
	a := install(t)
	a.start(`{}`)
	a.awaitAnnouncements()
	a.supervisor.setService(nil) // Mosquitto's app does that when it stops.
	a.awaitAnnouncements()
	a.Terminate()
	if service, _ := a.supervisor.announced(); service != nil {
		t.Errorf("the stopped app provides %+v", service)
	}
}

func TestALoginMayHaveTheNameOfHomeAssistant(t *testing.T) {
	t.Parallel()
	a := install(t)
	a.start(`{"logins": [{"username": "homeassistant", "password": "mine"}]}`)
	a.expectLogin("homeassistant", "mine", true)
	a.awaitAnnouncements()
	a.Terminate()

	a.start(`{}`)
	a.expectLogin("homeassistant", "mine", false)
	a.Await("reach the broker")
	a.awaitAnnouncements()
}
