package importer

import (
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/store"
)

// meaning is what an unused column may say about a row, as far as its name tells.
type meaning int

const (
	// nothing is for free text, and for columns about something else than the row.
	nothing meaning = iota
	// unknown is for other names. Such a column leaves a doubt only with a telling value, such as "dislike".
	unknown
	// withdrawn is for columns such as deleted_at and is_private. Any value that is set leaves a doubt.
	withdrawn
	// valid is for columns such as active and published_at. They leave a doubt if they are false or differ.
	valid
	// variant is for columns such as status and vote, and typed for likeable_type. They leave a doubt if they differ.
	variant
	typed
)

// The patterns match names and values that [fold] has normalized.
const (
	namePrefix = `^(is|has|was|user)?`
	nameSuffix = `(at|on|date|time|timestamp|ts|utc|flag|flg|yn)?$`

	removedWords = `deleted?|deletion|removed|trash(ed)?|discarded|destroyed|archived|revoked|cancell?ed|inactive|disabled|spam|banned`
	stateWords   = `(status|state)(id|code)?$`
)

// vocabulary has the names for each meaning in one kind of table, and the values that leave a doubt in any column.
type vocabulary struct{ withdrawn, valid, variant, telling *regexp.Regexp }

var vocabularies = map[store.CatalogTable]vocabulary{
	"": {
		withdrawn: regexp.MustCompile(`(` + removedWords + `|^(is)?del|unliked|unfavou?rited|retracted|undone|withdrawn|disliked?|downvoted?|^(is)?down)` + nameSuffix),
		valid:     regexp.MustCompile(namePrefix + `(active|enabled|valid|liked?|favou?rited?|up|upvoted?|positive)(flag|flg|yn)?$`),
		variant: regexp.MustCompile(stateWords + `|emojiid$|^(likes?|votes?|claps?)count$|` + namePrefix +
			`(vote|reaction|like)?(vote|value|score|rate|rating|stars|direction|dir|weight|scope|flag|reaction|emoji|emote|sentiment|event|verb|likes|votes|claps)(name|code)?$`),
		telling: regexp.MustCompile(`^(` + removedWords + `|(un|dis)liked?|(thumbs?|vote)?down|downvoted?|unfavou?rited?)$`),
	},
	store.ItemsTable: {
		withdrawn: regexp.MustCompile(`(` + removedWords + `|private|hidden|secret|protected|draft|unlisted|restricted|password|only|onlyme|` + hideCounts + `)` + nameSuffix),
		valid:     regexp.MustCompile(namePrefix + `(public|visible|published|approved|active|enabled|live)` + nameSuffix),
		variant:   regexp.MustCompile(`^(post|item|publish|publication|moderation)?` + stateWords + `|visibility|privacy|audience|^access(level)?$|^scope$`),
		telling:   regexp.MustCompile(`^(` + removedWords + `|private(message)?|direct|friends|followers|onlyme|hidden|secret|draft|unlisted)$`),
	},
	store.BlocksTable: {
		withdrawn: regexp.MustCompile(`(` + removedWords + `|unblocked)` + nameSuffix),
		valid:     regexp.MustCompile(namePrefix + `active` + nameSuffix),
		variant:   regexp.MustCompile(stateWords + `|(type|kind)(id)?$`),
		telling:   regexp.MustCompile(`^(` + removedWords + `|unblock(ed)?)$`),
	},
	store.FollowsTable: {
		withdrawn: regexp.MustCompile(`(` + removedWords + `|pending|rejected|unfollowed)` + nameSuffix + `|^(is)?(blocked|requested)$`),
		valid:     regexp.MustCompile(namePrefix + `(active|accepted|approved|confirmed)` + nameSuffix),
		variant:   regexp.MustCompile(stateWords + `|(type|kind)(id)?$`),
		telling:   regexp.MustCompile(`^(` + removedWords + `|pending|requested|rejected|blocked|unfollow(ed)?)$`),
	},
}

const hideCounts = `hide(like)?(counts?|likes)`

var (
	typeName = regexp.MustCompile(`(type|kind|class|model|table)(id|name|code)?$`)
	// aboutClient matches the names of columns that describe where a click came from.
	aboutClient = regexp.MustCompile(`^(device|client|browser|os|platform|source|referr?er|useragent|network|connection|app|ip|geo|sync|notif|push|email)`)
	// isUserObject and isItemObject match the names of inner objects that describe a row's user or item, and not the row.
	isUserObject = regexp.MustCompile(`^(user|author|owner|actor|account|profile|member|voter|liker|creator|by|follower|followee|blocker|blocked)s?$`).MatchString
	isItemObject = regexp.MustCompile(`^(item|post|article|comment|video|photo|product|object|target|subject)s?$`).MatchString
	// freeText matches the names of columns in which any word may stand, or only ids and times.
	freeText = regexp.MustCompile(`(title|name|text|body|content|slug|tags?|label|description|comment|note|summary|excerpt|category|url|login|author|user|id|at)$`)
)

// meaningOf returns what a column of that name may say about the rows of a table. A nested member, or a column with its
// table's name in front, means what it would without the nesting, unless it describes something else than the row.
func meaningOf(table store.CatalogTable, name string) meaning {
	name, _, _ = strings.Cut(fold(name), ".$") // MongoDB's wrappers
	path := strings.Split(name, ".")
	outer := path[:len(path)-1]
	m := meaningOfWord(table, path[len(path)-1])

	switch {
	case m == withdrawn:
		return m
	case slices.ContainsFunc(outer, isUserObject), slices.ContainsFunc(outer, aboutClient.MatchString):
		return nothing
	case table == "" && m != typed && slices.ContainsFunc(outer, isItemObject):
		return min(m, unknown) // an item's score or status may differ between rows
	default:
		return m
	}
}

func meaningOfWord(table store.CatalogTable, name string) meaning {
	words := vocabularies[table]
	switch {
	case words.withdrawn.MatchString(name):
		return withdrawn
	case words.valid.MatchString(name):
		return valid
	case name == "", aboutClient.MatchString(name):
		return nothing
	case words.variant.MatchString(name):
		return variant
	case table == "" && typeName.MatchString(name):
		return typed
	case freeText.MatchString(name):
		return nothing
	default:
		return unknown
	}
}
