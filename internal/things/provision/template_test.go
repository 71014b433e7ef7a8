package provision

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
)

func evaluate(expression string) (string, error) {
	b, err := parseBody(`{
		"Parameters": {"Serial": {"Type": "String"}, "Site": {"Type": "String", "Default": "ulm"}},
		"Mappings": {"Sites": {"ulm": {"Zone": "south"}}},
		"DeviceConfiguration": {"x": ` + expression + `},
		"Resources": {"c": {"Type": "AWS::IoT::Certificate"}}}`)
	if err != nil {
		return "", err
	}
	p, err := b.evaluate(map[string]string{"Serial": "a-7", "Undeclared": "x"}, nil)
	return fmt.Sprint(p.deviceConfiguration), err
}

func TestFunctionsOfTemplates(t *testing.T) {
	t.Parallel()
	grows := `"xxxxxxxx"`
	for range 8 {
		grows = `{"Fn::Sub": ["${x}${x}${x}${x}${x}${x}", {"x": ` + grows + `}]}`
	}
	for expression, want := range map[string]string{
		`{"Ref": "Site"}`: "map[x:ulm]",
		`{"Fn::Join": ["_", ["x", {"Ref": "Serial"}]]}`:                "map[x:x_a-7]",
		`{"Fn::Select": [1, {"Fn::Split": ["-", {"Ref": "Serial"}]}]}`: "map[x:7]",
		`{"Fn::Sub": "${Site}/${!Site}"}`:                              "map[x:ulm/${Site}]",
		`{"Fn::FindInMap": ["Sites", {"Ref": "Site"}, "Zone"]}`:        "map[x:south]",
		`{"Fn::FindInMap": ["Sites", "x", "Zone"]}`:                    "has no entry",
		`{"Fn::Select": [2, ["a"]]}`:                                   "has no item",
		`{"Fn::Sub": "${Undeclared}"}`:                                 "expected the parameter",
		`{"Ref": "Undeclared"}`:                                        "map[x:x]",
		`{"Ref": "Missing"}`:                                           "expected the parameter",
		`{"Ref": ["Site"]}`:                                            "expected the name",
		`{"Fn::If": []}`:                                               "expected one of",
		grows:                                                          "more than 64 KiB",
	} {
		got, err := evaluate(expression)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%.80s: got %.200s, want %s", expression, got, want)
		}
	}
}

func TestATemplateIsRefusedForAPolicyThatNeedsNoParameters(t *testing.T) {
	t.Parallel()
	check := func(p *registry.NewPolicy) error {
		_, err := policy.Parse(p.Name, p.Document)
		return err
	}
	for document, refused := range map[string]bool{
		`{"Statement":[{"Effect":"Allow","Action":"*","NotResource":"*"}]}`:      true,
		`{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`:         false,
		`{"Statement":[{"Effect":"Allow","Action":"*","Resource":{"Ref":"R"}}]}`: false,
	} {
		b, err := parseBody(`{"Parameters":{"R":{"Type":"String"}},"Resources":{
			"c":{"Type":"AWS::IoT::Certificate"},
			"p":{"Type":"AWS::IoT::Policy","Properties":{"PolicyDocument":` + document + `}}}}`)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.checkPolicies(check); (err != nil) != refused {
			t.Errorf("%s: %v", document, err)
		}
	}
}

func TestADeviceCannotWidenItsPolicy(t *testing.T) {
	t.Parallel()
	b, err := parseBody(`{"Parameters":{"N":{"Type":"String"}},"Resources":{
		"c":{"Type":"AWS::IoT::Certificate"},
		"p":{"Type":"AWS::IoT::Policy","Properties":{"PolicyDocument":{"Fn::Sub":"${N}"}}}}}`)
	if err != nil {
		t.Fatal(err)
	}
	for value, refused := range map[string]bool{
		"lamp-1": false, `x","*`: true, "*": true, `\u002a`: true, "${iot:ClientId}": true,
	} {
		values := map[string]string{"N": value}
		if _, err := b.evaluate(values, values); (err != nil) != refused {
			t.Errorf("%s of the device: %v", value, err)
		}
		if _, err := b.evaluate(values, map[string]string{"N": "other"}); err != nil {
			t.Errorf("%s of the hook: %v", value, err)
		}
	}
}
