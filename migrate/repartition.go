package migrate

import "context"

// RequireGrowth returns ErrInvalid while an instance runs that lacks [Member.Grows].
func RequireGrowth(ctx context.Context, reg Registry) error {
	all, err := members(ctx, reg)
	for _, m := range all {
		if err == nil && m.Alive() && !m.Grows {
			return refuse("instance %s runs an older likectl, which would miscount during this move; upgrade it first", m.Name)
		}
	}
	return err
}
