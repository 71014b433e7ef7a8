// Package guides has only tests. They do what the guides in docs/guides tell the reader to do, one
// block after the other, as a reader with several terminals would.
//
//   - A block "sh" runs in a new terminal. The test goes on when the commands have ended, or when a
//     broker runs or a client has subscribed. Commands that end must succeed, unless the guide
//     shows what they print.
//   - A block "text" is what a terminal shows. Its lines must appear in one of them, one after the
//     other. "..." in a line stands for any text.
//   - A block whose first line is "# FILE" is this file. Each block "conf" is a configuration that
//     "unio --test-config" must accept at the end of the guide.
//   - A block after the comment "<!-- not run: REASON -->" is for the reader alone. A comment that
//     begins with a line "<!-- sh" has commands for the test alone.
//   - The page about clusters is for several machines. A block after the comment
//     "<!-- on NAME... -->" is for these ones, and so is a comment that begins with
//     "<!-- sh on NAME...".
//
// The guides name the usual ports and folders, such as 1883 and /etc/unio. The tests replace them
// by free ports and by a temporary folder. The folder testdata/programs has a systemctl that starts
// nginx and haproxy there. Other programs are those of the machine.
package guides
