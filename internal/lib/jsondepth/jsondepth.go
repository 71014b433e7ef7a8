// Package jsondepth limits how deeply JSON is nested, before a parser sees it. Parsers and
// validators spend stack and memory for each level, some of them with the square of the depth.
package jsondepth

import "fmt"

// Check returns an error that names the limit if data has more than most arrays and objects
// inside each other. A scalar has the depth 0, and `[{}]` has 2. Check reads data once, and
// allocates only for the error. It does not validate: malformed JSON is left to the parser.
func Check(data []byte, most int) error {
	depth := 0
	inString := false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			inString = !inString
		case inString:
			if c == '\\' {
				i++ // The escaped character cannot end the string.
			}
		case c == '[' || c == '{':
			depth++
			if depth > most {
				return fmt.Errorf("the JSON is nested deeper than the limit of %d levels", most)
			}
		case c == ']' || c == '}':
			depth = max(depth-1, 0)
		}
	}
	return nil
}
