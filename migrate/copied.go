package migrate

import (
	"context"
	"slices"
)

// ForgetOriginal removes the instances and the configuration files that a copy of a database has from its original. Unless
// topic is empty, it becomes the topic of the side that serves.
func ForgetOriginal(ctx context.Context, reg Registry, topic string) error {
	all, err := everyMember(ctx, reg)
	if err != nil {
		return err
	}
	for _, m := range all {
		if err := reg.RemovePeer(ctx, m.Name); err != nil {
			return err
		}
	}
	r, err := Load(ctx, reg)
	if err != nil || !r.Exists() {
		return err
	}
	return update(ctx, reg, func(r *Record) error {
		for i := range r.Route {
			r.Route[i].File = ""
			r.Route[i].Fingerprint = ""
		}
		if topic != "" {
			r.replaceTopic(topic)
		}
		return nil
	})
}

func (r *Record) replaceTopic(topic string) {
	serving := &r.Route[r.Rung+int(r.Serving())]
	serving.Topic = topic
	r.Retired = slices.DeleteFunc(r.Retired, func(retired string) bool { return retired == topic })
}
