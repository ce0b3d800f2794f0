package profile

import (
	"reflect"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// Policy holds the settings for access and retention. A zero field stands for the default. Each field names its
// configuration key.
type Policy struct {
	// OwnerLikers and ServiceLikers are the counters whose users only the item's owner, or only services, may list.
	OwnerLikers   []likes.Counter `json:"owner_likers,omitempty"   key:"likers.owner"`
	ServiceLikers []likes.Counter `json:"service_likers,omitempty" key:"likers.service"`
	// RefuseOwn are the counters that users cannot set on their own items.
	RefuseOwn []likes.Counter `json:"refuse_own,omitempty" key:"items.refuse_own"`
	// Registered treats items without a catalog row as nonexistent.
	Registered bool `json:"registered,omitzero" key:"items.registered"`
	// Authorizer is set if an external service decides who may see an item. Its URL may hold a secret, and is not recorded.
	Authorizer bool `json:"authorizer,omitzero" key:"visibility.authorizer.url"`

	VisibilityCache time.Duration `json:"visibility_cache,omitzero" key:"visibility.cache"`
	VisibilityStale time.Duration `json:"visibility_stale,omitzero" key:"visibility.stale"`
	EventRetention  time.Duration `json:"event_retention,omitzero"  key:"events.retention"`
	LogRetention    time.Duration `json:"log_retention,omitzero"    key:"erase.log_retention"`
	BackupRetention time.Duration `json:"backup_retention,omitzero" key:"erase.backup_retention"`
}

// Rules returns the settable fields by configuration key.
func (p *Policy) Rules() map[string]reflect.Value {
	all := map[string]reflect.Value{}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Policy]()) {
		all[f.Tag.Get("key")] = reflect.ValueOf(p).Elem().FieldByIndex(f.Index)
	}
	return all
}

func countersIn(rule reflect.Value) []likes.Counter {
	counters, _ := rule.Interface().([]likes.Counter)
	return counters
}

// Or returns a policy with the restrictions of both p and other. Durations that p leaves at their defaults come from other.
func (p Policy) Or(other Policy) Policy {
	theirs := other.Rules()
	for key, rule := range p.Rules() {
		if rule.Kind() == reflect.Slice {
			both := slices.Concat(countersIn(rule), countersIn(theirs[key]))
			rule.Set(reflect.ValueOf(slices.Compact(slices.Sorted(slices.Values(both)))))
		} else if rule.IsZero() {
			rule.Set(theirs[key])
		}
	}
	return p
}

// Lifts returns the configuration keys of the access restrictions that an earlier policy has and p lacks.
func (p Policy) Lifts(earlier Policy) (keys []string) {
	p.OwnerLikers = slices.Concat(p.OwnerLikers, p.ServiceLikers) // the latter is stricter
	now := p.Rules()
	for key, was := range earlier.Rules() {
		dropped := func(c likes.Counter) bool { return !slices.Contains(countersIn(now[key]), c) }
		if was.Kind() == reflect.Bool && was.Bool() && !now[key].Bool() || slices.ContainsFunc(countersIn(was), dropped) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
