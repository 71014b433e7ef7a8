package syntax

import "github.com/uniomq/unio/internal/lib/value"

// Statement is a whole statement: SET ... SELECT or FOREACH ... FROM ... WHERE ... GROUP BY.
type Statement struct {
	Set     []Assignment
	Foreach []Item  // the last one is the array; empty in a SELECT
	Value   bool    // SELECT VALUE: the result is the only item itself
	Items   []Item  // of SELECT, or of DO, which may be missing
	Incase  Expr    // nil if there is none
	From    []Topic // may be empty in the profile aws
	Where   Expr    // nil if there is none
	GroupBy []Item  // These have no aliases.
	// Aggregates is true if the statement has GROUP BY, or calls a function that IsAggregate.
	Aggregates bool
}

// Assignment is one variable of SET.
type Assignment struct {
	At
	Name string // without the @
	Expr Expr
}

// Item is one result of a SELECT.
type Item struct {
	Expr  Expr
	Text  string   // This is how Expr is written.
	Alias []string // what stands after AS: a name, and names of inner members; nil without AS
}

// Topic is a topic filter of FROM.
type Topic struct {
	At
	Filter string
}

// At is a position in the text, in bytes.
type At int

// Pos returns the position.
func (a At) Pos() int { return int(a) }

// Expr is an expression: a pointer to one of the types below.
type Expr interface{ Pos() int }

// The expressions.
type (
	// Literal is a value that stands in the text.
	Literal struct {
		At
		Value value.Value
	}
	// Name is a name that stands alone or before a dot.
	Name struct {
		At
		Name   string
		Quoted bool // it stood in double quotes
	}
	// Variable is a variable of SET.
	Variable struct {
		At
		Name string // without the @
	}
	// Star is the * that stands for everything.
	Star struct{ At }
	// Spread is Of.*, all members of an object.
	Spread struct {
		At
		Of Expr
	}
	// Member is Of.Key.
	Member struct {
		At
		Of  Expr
		Key string
	}
	// Index is Of[Index].
	Index struct {
		At
		Of, Index Expr
	}
	// Range is Of[First..Last], or the integers [First..Last] if Of is nil.
	Range struct {
		At
		Of          Expr
		First, Last int64
	}
	// List is [Items...].
	List struct {
		At
		Items []Expr
	}
	// Record is {Key: Value, ...}.
	Record struct {
		At
		Keys   []string
		Values []Expr
	}
	// Call is Name(Args...). cast(x AS type) is one with the name of the type as a second argument.
	Call struct {
		At
		Name string
		Args []Expr
	}
	// Unary is "not" or "-" before an expression.
	Unary struct {
		At
		Op string
		Of Expr
	}
	// Binary is an operator between two expressions. Op is in lower case, "!=" for <> and "%" for
	// mod.
	Binary struct {
		At
		Op          string
		Left, Right Expr
	}
	// In is Of IN (Items...), or Of IN Array.
	In struct {
		At
		Of    Expr
		Items []Expr
		Array Expr
		Not   bool
	}
	// Case is CASE Of WHEN ... THEN ... ELSE ... END. Of and Else may be nil.
	Case struct {
		At
		Of, Else   Expr
		When, Then []Expr
	}
	// Query is a SELECT in parentheses.
	Query struct {
		At
		Value       bool
		Items       []Item
		From, Where Expr
	}
)
