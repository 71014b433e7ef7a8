package api

import "testing"

func TestTheStemLacksWhatIsRandom(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{
		"ESP8266Client-3f2a": "ESP8266Client-", "mqttjs_8f3a01bc": "mqttjs_",
		"mosq-Xk3bTq9ZmWp1Lr8sQa": "mosq-", "3fa85f64-5717-4562-b3fc-2c963f66afa6": "",
		"sensor-12": "sensor-12", "kitchen": "kitchen",
	} {
		if got := stemOf(id); got != want {
			t.Errorf("%s: got %q, want %q", id, got, want)
		}
	}
}
