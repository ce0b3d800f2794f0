package httpapi

import (
	"strconv"

	"likectl/pkg/likes"
)

// words holds the strings used in a response to a like or a save.
type words struct{ did, had, undid, hadNot, now string }

func wordsOf(c likes.Counter) words {
	if c == likes.Saves {
		return words{"saved", "already_saved", "unsaved", "not_saved", "user_saved"}
	}
	return words{"liked", "already_liked", "unliked", "not_liked", "user_liked"}
}

func (w words) status(op likes.Op, o likes.Outcome) string {
	switch {
	case o == likes.Accepted:
		return "accepted"
	case o == likes.Superseded:
		return "superseded"
	case op == likes.Set && o == likes.Changed:
		return w.did
	case op == likes.Set:
		return w.had
	case o == likes.Changed:
		return w.undid
	default:
		return w.hadNot
	}
}

// appendResult appends the response to a successful mutation. It includes the
// count only if shown is true.
func (a *API) appendResult(b []byte, m likes.Mutation, r likes.Result, shown bool) []byte {
	w := wordsOf(m.Edge.Counter)
	b = append(append(append(b, `{"status":"`...), w.status(m.Op, r.Outcome)...), '"')
	b = a.appendCountOf(b, r, shown)
	b = appendBool(append(b, ','), w.now, r.Leaves(m.Op))
	if a.contract.ExactChanged && r.Outcome != likes.Accepted {
		b = appendBool(append(b, ','), "changed", r.Outcome == likes.Changed)
	}
	return append(b, '}')
}

// appendCountOf appends a result's count, if it has one, or marks the count as hidden.
func (a *API) appendCountOf(b []byte, r likes.Result, shown bool) []byte {
	switch {
	case r.Outcome == likes.Accepted || r.Count.Err != nil || !a.validCount(r.Count.N):
		return b
	case !shown:
		return append(b, `,"hidden":true`...)
	}
	b = strconv.AppendInt(append(b, `,"count":`...), r.Count.N, 10)
	return append(likes.AppendShort(append(b, `,"count_formatted":"`...), r.Count.N), '"')
}
