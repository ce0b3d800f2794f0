package tiers

import (
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// Built is the number of the highest implemented tier.
const Built = 5

// Spec describes a tier.
type Spec struct {
	// Contract holds the tier's guarantees.
	Contract likes.Contract
	// Needs lists the backends that the tier requires.
	config.Needs
}

// Specs returns a Spec for each tier. Tier 1 appears twice: for SQLite and for Postgres.
func Specs() []Spec {
	contracts := []likes.Contract{Contract(SQLite), Contract(Postgres), Tier2(), Tier3(), Tier4(), Tier5()}
	specs := make([]Spec, len(contracts))
	for i, c := range contracts {
		specs[i] = Spec{c, config.NeedsOf(c.Tier)}
	}
	return specs
}
