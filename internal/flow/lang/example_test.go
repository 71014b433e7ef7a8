package lang_test

import (
	"fmt"

	"github.com/uniomq/unio/internal/flow/lang"
)

func Example() {
	s, err := lang.Parse(
		`SELECT clientid, payload.temp AS t FROM "plant/#" WHERE t > 30`,
		lang.EMQX,
	)
	if err != nil {
		fmt.Println(err)
		return
	}
	m := &lang.Message{Topic: "plant/1", ClientID: "c1", Payload: []byte(`{"temp":31.5}`)}
	if !s.Takes(m.Topic) || !s.Match(m) {
		return
	}
	err = s.Run(m, func(o lang.Output) error {
		text, err := o.AppendJSON(nil)
		fmt.Printf("%s\n", text)
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: {"clientid":"c1","t":31.5}
}
