package documents

import (
	"errors"
	"regexp"
)

// Kind says how a node uses the documents of one option, or one document that is in no file.
type Kind struct {
	// Name is the option, or the name of the document. That has only lower-case letters.
	Name string
	// Check returns what is wrong with a text. It is nil if nobody edits the text by hand.
	Check func(f *File, text []byte) error
	// Use puts a text in force. here says that it was changed on this node.
	Use func(f *File, text []byte, here bool) error
	// Executor is for DynamicSecurity. It returns nil if nobody on this node has the content.
	Executor func(f *File) Executor
}

// inNoFile matches the names of the documents that no option names.
var inNoFile = regexp.MustCompile(`^[a-z]+$`)

// kinds are those of a node, by name.
type kinds map[string]Kind

func (all kinds) check(f *File, text []byte) error {
	if check := all[f.Option].Check; check != nil {
		return check(f, text)
	}
	return nil
}

func (all kinds) use(f *File, text []byte, here bool) error {
	if use := all[f.Option].Use; use != nil {
		return use(f, text, here)
	}
	return errors.New("no part of the broker uses it")
}

func (all kinds) executor(f *File) Executor {
	if executor := all[f.Option].Executor; executor != nil {
		return executor(f)
	}
	return nil
}
