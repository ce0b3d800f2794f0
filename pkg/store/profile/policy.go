package profile

import (
	"cmp"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// Policy holds the settings for access and retention. A zero field stands for the default.
type Policy struct {
	// OwnerLikers and ServiceLikers are the counters whose users only the item's owner, or only services, may list.
	OwnerLikers   []likes.Counter `json:"owner_likers,omitempty"`
	ServiceLikers []likes.Counter `json:"service_likers,omitempty"`
	// RefuseOwn are the counters that users cannot set on their own items.
	RefuseOwn []likes.Counter `json:"refuse_own,omitempty"`
	// Registered treats items without a catalog row as nonexistent.
	Registered bool `json:"registered,omitzero"`
	// Authorizer is set if an external service decides who may see an item. Its URL may hold a secret, and is not recorded.
	Authorizer bool `json:"authorizer,omitzero"`
	// PrivateOwners shows an owner's top list only to that owner and to services.
	PrivateOwners bool `json:"private_owners,omitzero"`

	VisibilityCache time.Duration `json:"visibility_cache,omitzero"`
	EventRetention  time.Duration `json:"event_retention,omitzero"`
	LogRetention    time.Duration `json:"log_retention,omitzero"`
	BackupRetention time.Duration `json:"backup_retention,omitzero"`
}

// Or returns a policy with the restrictions of both p and other. Durations that p leaves at their defaults come from other.
func (p Policy) Or(other Policy) Policy {
	union := func(a, b []likes.Counter) []likes.Counter {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	}
	return Policy{
		union(p.OwnerLikers, other.OwnerLikers), union(p.ServiceLikers, other.ServiceLikers), union(p.RefuseOwn, other.RefuseOwn),
		p.Registered || other.Registered, p.Authorizer || other.Authorizer, p.PrivateOwners || other.PrivateOwners,
		cmp.Or(p.VisibilityCache, other.VisibilityCache), cmp.Or(p.EventRetention, other.EventRetention),
		cmp.Or(p.LogRetention, other.LogRetention), cmp.Or(p.BackupRetention, other.BackupRetention),
	}
}

// Lifts returns the configuration keys of the access restrictions that an earlier policy has and p lacks.
func (p Policy) Lifts(earlier Policy) (keys []string) {
	lacks := func(have, want []likes.Counter) bool {
		return slices.ContainsFunc(want, func(c likes.Counter) bool { return !slices.Contains(have, c) })
	}
	for key, lifted := range map[string]bool{
		"likers.owner":              lacks(slices.Concat(p.OwnerLikers, p.ServiceLikers), earlier.OwnerLikers),
		"likers.service":            lacks(p.ServiceLikers, earlier.ServiceLikers),
		"items.refuse_own":          lacks(p.RefuseOwn, earlier.RefuseOwn),
		"top.private_owners":        earlier.PrivateOwners && !p.PrivateOwners,
		"items.registered":          earlier.Registered && !p.Registered,
		"visibility.authorizer.url": earlier.Authorizer && !p.Authorizer,
	} {
		if lifted {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
