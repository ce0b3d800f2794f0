package tables

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

// CounterNames returns the configured counters that a service has registered in its first database.
func CounterNames(ctx context.Context, first Reader) (likes.CounterNames, error) {
	rows, err := first.Scan(ctx, CounterTypes, nil, Page)
	names := likes.CounterNames{}
	for _, row := range rows {
		names[likes.Counter(row.N[0])] = row.Bytes
	}
	return names, err
}

// CountersIn returns the counters that may have rows in a service, given its first database. It adds the
// counters declared in this process, because a program that opens a store directly does not register them.
func CountersIn(ctx context.Context, first any) (_ []likes.Counter, err error) {
	var stored likes.CounterNames
	if db, ok := first.(interface{ Tables() Store }); ok {
		stored, err = CounterNames(ctx, db.Tables())
	}
	all := append(stored.All(), likes.Counters()...)
	slices.Sort(all)
	return slices.Compact(all), err
}
