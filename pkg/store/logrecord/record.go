package logrecord

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"likectl/pkg/likes"
)

// record is the JSON form of an event.
type record struct {
	V         int64          `json:"v"`
	EventID   uuid.UUID      `json:"event_id"`
	UserID    integer        `json:"user_id,omitzero"`
	ItemID    integer        `json:"item_id"`
	ItemType  typeName       `json:"item_type,omitzero"`
	Type      likes.ItemType `json:"type"`
	Action    action         `json:"action"`
	Counter   counter        `json:"counter"`
	Timestamp timestamp      `json:"timestamp,omitzero"`
	Clock     integer        `json:"clock,omitzero"`
	Region    uint8          `json:"region"`
	Cause     cause          `json:"cause,omitzero"`
	Retracted hint           `json:"retracted,omitzero"`
	Direct    hint           `json:"direct,omitzero"`
	MayRepeat hint           `json:"may_repeat,omitzero"`
	First     hint           `json:"first,omitzero"`
}

const maxRegion = 7

// Append appends the event to b as JSON.
func Append(b []byte, e Record) []byte {
	at := e.LikedAt
	direct := likes.IsNeverLiked(at)
	if (direct || at.IsZero()) && e.Fixed != 0 {
		at = e.Fixed.Time()
	}

	out := bytes.NewBuffer(b)
	_ = json.MarshalWrite(out, &record{ // every member can be encoded
		V:         Version,
		EventID:   uuid.UUID(e.ID),
		UserID:    integer(e.Edge.User),
		ItemID:    integer(e.Edge.Item.ID),
		ItemType:  typeName(e.TypeName),
		Type:      e.Edge.Item.Type,
		Action:    action(e.Op),
		Counter:   counter(e.Edge.Counter),
		Timestamp: timestamp(at),
		Clock:     integer(e.Fixed),
		Region:    e.Region,
		Cause:     cause(e.Cause),
		Retracted: e.Cause == likes.ByRetraction,
		Direct:    hint(direct),
		MayRepeat: hint(e.MayRepeat),
		First:     hint(e.First),
	})
	return out.Bytes()
}

// Parse decodes an event from a JSON object, whose members may be in any order. Unknown members are ignored, and no
// member may appear twice. The error is ErrVersion or ErrPoison.
func Parse(value []byte) (Record, error) {
	r := record{Counter: counter(likes.Likes)}
	err := json.Unmarshal(value, &r, jsontext.AllowInvalidUTF8(true))
	if err == nil && r.V == Version {
		return r.event()
	}

	if v := laterVersion(value); v != nil {
		return Record{}, fmt.Errorf("%w: v is %.20s, and %d is the newest that is known", ErrVersion, v, Version)
	}
	if err == nil {
		return Record{}, poison("v is missing, or is not a version: %.200q", value)
	}
	return Record{}, explain(err, value)
}

// laterVersion returns the member "v" if it is above [Version]. The other members of such a record may have any form.
func laterVersion(value []byte) jsontext.Value {
	var r struct {
		V jsontext.Value `json:"v"`
	}
	_ = json.Unmarshal(value, &r, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true)) // what precedes an error is kept

	isInteger := len(r.V) > 0 && len(bytes.Trim(r.V, "0123456789")) == 0
	if !isInteger || string(r.V) == "0" || string(r.V) == "1" {
		return nil
	}
	return r.V
}

// explain turns the decoder's error into ErrPoison, and names the member at fault.
func explain(err error, value []byte) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return poison("it is not a JSON object: %w, at byte %d of %.60q", syntax.Err, syntax.ByteOffset, value)
	}
	wrong, ok := errors.AsType[*json.SemanticError](err)
	if !ok || wrong.JSONPointer == "" {
		return poison("it is not a JSON object: %.60q", value)
	}
	return poison("%s: %w", wrong.JSONPointer.LastToken(), cmp.Or(wrong.Err, fmt.Errorf("a %v is not allowed here", wrong.JSONKind)))
}

// event checks a decoded record, and derives what it leaves out.
func (r *record) event() (Record, error) {
	switch {
	case r.ItemID == 0:
		return Record{}, poison("item_id is missing")
	case r.Type < 1:
		return Record{}, poison("type is missing, or is not an item type from 1 to 32767")
	case r.Action == 0:
		return Record{}, poison("action is missing")
	case r.Region > maxRegion:
		return Record{}, poison("region is not 0 to %d", maxRegion)
	}

	e := Record{ID: likes.EventID(r.EventID), TypeName: string(r.ItemType), Region: r.Region, First: bool(r.First), MayRepeat: bool(r.MayRepeat)}
	e.Op = likes.Op(r.Action)
	e.Edge = likes.Edge{Counter: likes.Counter(r.Counter), Item: likes.Item{Type: r.Type, ID: likes.ItemID(r.ItemID)}, User: likes.UserID(r.UserID)}
	e.Cause = likes.Cause(r.Cause)
	if r.Retracted {
		e.Cause = likes.ByRetraction
	}

	switch {
	case e.Op == likes.Add:
		e.Event = e.ID
	case r.Clock == 0:
		return Record{}, poison("a %v without a clock cannot be ordered", e.Op)
	default:
		e.Fixed = likes.Clock(r.Clock)
		e.LikedAt = r.likedAt()
	}
	if err := e.Validate(); err != nil {
		return Record{}, poison("%w", err)
	}
	return e, nil
}

// likedAt returns the LikedAt of a like or an unlike.
func (r *record) likedAt() time.Time {
	isLike := likes.Op(r.Action) == likes.Set
	switch {
	case isLike && r.Timestamp.IsZero():
		return likes.Clock(r.Clock).Time()
	case isLike:
		return time.Time(r.Timestamp)
	case bool(r.Direct):
		return likes.NeverLiked()
	default:
		return time.Time{}
	}
}
