package importer

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"regexp"
	"unicode/utf8"

	"likectl/pkg/likes"
)

// listed matches a list of tags as Postgres, Python or JSON write it into one cell.
var listed = regexp.MustCompile(`^(\{.*\}|\[(["'].*|.*,.*)?\])$`)

// maxTopics is the number of items whose topics a Reader remembers. It then starts again, and so misses only the rows of
// an item that are far apart in a huge input.
const maxTopics = 1_000_000

// seenTopic is the checksum of an item's first topic, and whether another one has followed.
type seenTopic struct {
	sum     uint32
	several bool
}

// observeTopic counts the topics that look damaged, and the items that get more than one.
func (r *Reader) observeTopic() {
	topic := r.fields[itemTopic]
	if len(topic) == 0 {
		return
	}
	if looksMangled(topic) || listed.Match(topic) {
		r.found.MangledTopics.add(topic)
	}
	if r.topics == nil || len(r.topics) >= maxTopics {
		r.topics = map[likes.Item]seenTopic{}
	}
	sum := crc32.ChecksumIEEE(topic)
	if first, seen := r.topics[r.row.Item]; !seen {
		r.topics[r.row.Item] = seenTopic{sum: sum}
	} else if first.sum != sum && !first.several {
		r.topics[r.row.Item] = seenTopic{several: true}
		r.found.SeveralTopics++
	}
}

// checkUnicode refuses an input whose text is in a code page, which cannot be detected reliably. Skipping such rows
// would leave private items public.
func (r *Reader) checkUnicode() error {
	for _, f := range tableFields[r.config.Table].all {
		if f.isText(r.config.Text) && bytes.ContainsRune(r.fields[f], utf8.RuneError) {
			return ambiguousError{fmt.Errorf("%v %q is not UTF-8, or was damaged by a conversion; save the file as UTF-8", f, clip(r.fields[f]))}
		}
	}
	return nil
}
