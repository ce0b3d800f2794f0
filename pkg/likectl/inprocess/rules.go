package inprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"likectl/pkg/api/httpapi"
	"likectl/pkg/config/defaults"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// loadRules checks the options against the rules that the database has recorded, and then applies them.
func (w *wiring) loadRules(ctx context.Context) error {
	used, err := profile.UsesIDs(ctx, w.Store.Tables(), ids.Items)
	if err != nil {
		return err
	}
	switch w.profile, err = profile.Read(ctx, w.Store.Tables()); {
	case err != nil:
		return err
	case w.profile.Tier > 1:
		return errMoved
	case w.profile.Tier == 0 && used:
		return likes.Errorf(likes.ErrInvalid, "the database has data, but no record of its tier and rules; start `likectl serve` on it once")
	}
	if w.options, err = inherit(w.options, w.profile); err != nil {
		return err
	}

	earlier := w.profile.Counters
	var mistakes []error
	w.applyOptions(func(ok bool, key, want string) {
		if !ok {
			mistakes = append(mistakes, likes.Errorf(likes.ErrInvalid, "option %s: %s", key, want))
		}
	})
	if len(mistakes) > 0 {
		return errors.Join(mistakes...)
	}
	return w.checkVotes(ctx, earlier)
}

func (w *wiring) applyOptions(check func(ok bool, key, want string)) {
	o, p := w.options, &w.profile
	earlier := p.Rules()
	if o.IntegerIDs {
		p.IDs = ids.Text{}
	} else if p.Tier == 0 {
		p.IDs = ids.Text{Users: true, Items: true, NFC: true, LowercaseUUIDs: true}
	}
	own := profile.Counters{}
	for name, c := range o.Counters {
		c.Kind = cmp.Or(c.Kind, "set")
		own[name] = profile.Counter(c)
	}
	p.Tier, p.Counters = 1, own
	p.Counters.Validate(check)
	setCounter := func(name string) likes.Counter {
		c := p.Counters.Set(name)
		check(c.IsSet(), "RefuseOwn, PrivateLikers, OwnerLikers or PublicLikers", fmt.Sprintf("%q is unknown; want likes, saves or a configured set", name))
		return c
	}
	p.Policy.OwnerLikers = tables.Map(o.OwnerLikers, setCounter)
	p.Policy.ServiceLikers = tables.Map(o.PrivateLikers, setCounter)
	p.Policy.RefuseOwn = tables.Map(o.RefuseOwn, setCounter)
	p.Policy.Registered = o.Registered
	public := tables.Map(o.PublicLikers, setCounter)
	p.Policy = p.Rules().KeepClosed(earlier, public)
	w.http.Likers = httpapi.AudiencesOf(p.Policy, public)
	w.http.PublicOwners = o.PublicOwners

	if w.types = map[string]likes.ItemType{}; len(o.ItemTypes) == 0 {
		o.ItemTypes = defaults.ItemTypes()
	}
	for name, n := range o.ItemTypes {
		check(n >= 1 && n <= math.MaxInt16, "ItemTypes", fmt.Sprintf("%s is %d, want 1 to %d", name, n, math.MaxInt16))
		w.types[name] = likes.ItemType(n)
	}
}

// checkRules checks the rules against the data, and registers the counters and item types.
func (w *wiring) checkRules(ctx context.Context) (err error) {
	db := w.Store.Tables()
	if w.http.Types, err = likes.NewItemTypes(w.types); err == nil {
		err = profile.IDCheck{Want: w.profile.IDs, Starting: true}.Run(ctx, db)
	}
	if err == nil {
		w.http.Types.Counters, err = w.profile.Counters.Check(ctx, db, true)
	}
	if err == nil {
		err = w.Store.RegisterItemTypes(ctx, w.types)
	}
	if err == nil {
		err = profile.RecordSpellings(ctx, db, w.types)
	}
	if err == nil {
		err = w.Store.SyncViews(ctx, w.profile.IDs)
	}
	if errors.As(err, new(interface{ ExitCode() int })) { // a mistake in the settings; see package usageerr
		return likes.Errorf(likes.ErrInvalid, "%w", err)
	} else if err != nil {
		return err
	}
	w.http.Counters = httpapi.CountersOf(w.profile.Counters)
	w.http.RefuseOwn = w.profile.Policy.RefuseOwn
	return nil
}

// recordRules is the last step of a start, so that a program that fails to start changes no rule.
func (w *wiring) recordRules(ctx context.Context) error {
	features := *cmp.Or(w.profile.Features, new(profile.Features))
	features.ItemTypes = w.options.ItemTypes
	features.Changes = w.options.Changes
	features.Top = w.options.Top
	w.profile.Features = &features
	return profile.Replace(ctx, w.Store.Tables(), func(p *profile.Profile) { *p = w.profile })
}
