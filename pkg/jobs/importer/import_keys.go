package importer

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// textIDs holds the text ids of a row, by kind. An integer id has "".
type textIDs [2]string

// keyList collects text ids, each with the variable that is to get its key.
type keyList struct {
	names   []ids.Name
	targets []*int64
}

// add does nothing for an empty text.
func (l *keyList) add(kind ids.Kind, text string, target *int64) {
	if text != "" {
		l.names = append(l.names, ids.Name{Kind: kind, Text: text})
		l.targets = append(l.targets, target)
	}
}

func (l *keyList) addEdge(e *likes.Edge, texts textIDs) {
	l.add(ids.Users, texts[ids.Users], (*int64)(&e.User))
	l.add(ids.Items, texts[ids.Items], (*int64)(&e.Item.ID))
}

// SetKeysWith sets the resolver for text ids. Call it before Run.
func (i *Import) SetKeysWith(r ids.Resolver) { i.resolver = r }

// setKeys looks up the key of each text id in the list, and stores it in that id's variable.
func (i *Import) setKeys(ctx context.Context, l keyList, mode ids.Mode) error {
	done := 0
	return inParts(ctx, &i.keysSize, i.config.CallTimeout, l.names, func(ctx context.Context, part []ids.Name) error {
		keys, err := i.resolver.Keys(ctx, part, mode)
		if err != nil {
			return err
		}
		for _, key := range keys {
			*l.targets[done] = key
			done++
		}
		return nil
	})
}

// keyList returns the text ids of a batch, whose edges have temporary handles until they get their keys.
func (b *batch) keyList() (l keyList) {
	for n, texts := range b.texts {
		l.addEdge(&b.replays[n].Edge, texts)
	}
	return l
}

// codec returns the kinds of ids of the input, with their resolver.
func (i *Import) codec() ids.Codec {
	return ids.Codec{Text: i.reader.config.Text, Resolver: i.resolver}
}
