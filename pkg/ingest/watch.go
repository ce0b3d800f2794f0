package ingest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/store/bulk"
	"likectl/pkg/usage"
)

// A column that no flag names is ignored, unless it may change what the rows mean. Its name only raises that suspicion,
// and its values decide: a deleted_at that is always empty, or a type that is always the same, leaves no doubt.

// maxWatched is the number of such columns that a record has room for.
const maxWatched = 12

// meaning is what a column may say about a row.
type meaning int

const (
	nothing meaning = iota
	// withdrawn is for columns such as deleted_at and is_private. Any value that is set leaves a doubt.
	withdrawn
	// valid is for columns such as active and published_at. They leave a doubt if they are false or differ.
	valid
	// variant is for columns such as status and vote, and typed for likeable_type. They leave a doubt if they differ.
	variant
	typed
)

// The patterns match names that [fold] has normalized.
const (
	namePrefix = `^(is|has|was|user)?`
	nameSuffix = `(at|on|date|time|timestamp|ts|utc|flag|flg|yn)?$`

	removedWords = `deleted?|deletion|removed|trashed|discarded|destroyed|archived|revoked|cancell?ed|inactive|disabled|spam|banned`
	stateWords   = `(status|state)(id|code)?$`
)

var (
	removedLike = regexp.MustCompile(`(` + removedWords + `|^(is)?del|unliked|unfavou?rited|retracted|undone|withdrawn|disliked?|downvoted?|^(is)?down)` + nameSuffix)
	validLike   = regexp.MustCompile(namePrefix + `(active|enabled|valid|liked?|favou?rited?|up|upvoted?|positive)(flag|flg|yn)?$`)
	variantLike = regexp.MustCompile(stateWords + `|emojiid$|^(likes?|votes?|claps?)count$|` + namePrefix +
		`(vote|reaction|like)?(vote|value|score|rating|stars|direction|dir|weight|scope|flag|reaction|emoji|emote|sentiment|event|verb|likes|votes|claps)(name|code)?$`)
	typeName = regexp.MustCompile(`(type|kind|class|model|table)(id|name|code)?$`)
	// aboutClient matches the names of columns that describe where a click came from.
	aboutClient = regexp.MustCompile(`^(device|client|browser|os|platform|source|referr?er|useragent|network|connection|app|ip|geo|sync|notif|push|email)`)

	hiddenItem  = regexp.MustCompile(`(` + removedWords + `|private|hidden|secret|protected|draft|unlisted|restricted|password|only)` + nameSuffix)
	shownItem   = regexp.MustCompile(namePrefix + `(public|visible|published|approved|active|enabled|live)` + nameSuffix)
	variantItem = regexp.MustCompile(`^(post|item|publish|publication|moderation)?` + stateWords + `|visibility|privacy|audience|^access(level)?$`)

	removedPair = regexp.MustCompile(`(` + removedWords + `|pending|rejected|unfollowed|unblocked)` + nameSuffix)
	validPair   = regexp.MustCompile(namePrefix + `(active|accepted|approved|confirmed)` + nameSuffix)
	variantPair = regexp.MustCompile(stateWords + `|(type|kind)(id)?$`)
)

// meaningOf returns what a column of that name may say about the rows of a table.
func meaningOf(table bulk.Table, name string) meaning {
	name, _, _ = strings.Cut(fold(name), ".$") // MongoDB's wrappers
	removed, positive, varying := removedPair, validPair, variantPair
	switch table {
	case "":
		removed, positive, varying = removedLike, validLike, variantLike
	case bulk.Items:
		removed, positive, varying = hiddenItem, shownItem, variantItem
	}

	switch {
	case removed.MatchString(name):
		return withdrawn
	case strings.Contains(name, "."), aboutClient.MatchString(name) && !positive.MatchString(name): // about something else than the row
		return nothing
	case positive.MatchString(name):
		return valid
	case varying.MatchString(name):
		return variant
	case table == "" && typeName.MatchString(name):
		return typed
	default:
		return nothing
	}
}

// watched is a column that no flag names, and that may change what the rows mean.
type watched struct {
	name    string
	meaning meaning
	// first is the value of the first row, and class its [classOf].
	first, class string
	seen         bool
}

// watch returns the field in which records are to keep the values of an unused column, or noField.
func (s *schema) watch(name string) field {
	if at := slices.IndexFunc(s.watched, func(w watched) bool { return w.name == name }); at >= 0 {
		return firstWatched + field(at)
	}
	hasTotals := s.tally || s.given[count]
	if s.usersOnly || hasTotals || s.rules.ignores(name) || len(s.watched) == maxWatched {
		return noField
	}
	meaning := meaningOf(s.table, name)
	if meaning == nothing {
		return noField
	}
	s.watched = append(s.watched, watched{name: name, meaning: meaning, seen: s.kept > 0}) // earlier JSON objects lacked the member
	return firstWatched + field(len(s.watched)-1)
}

// checkWatched refuses the input if the value of a watched column leaves a doubt.
func (s *schema) checkWatched(row *record) error {
	for i := range s.watched {
		w := &s.watched[i]
		value := row[firstWatched+field(i)]
		if w.seen && string(value) == w.first {
			continue
		}

		class := classOf(value)
		switch {
		case w.refuses(s.table, class):
			return ambiguousError{fmt.Errorf("the column %q is %q here, and no flag says what that means; %s", w.name, clip(value), w.advice(s.table, class))}
		case w.meaning != withdrawn && w.seen && class != w.class:
			return ambiguousError{fmt.Errorf("the column %q is %q here and %q in an earlier row, and no flag says what that means; %s",
				w.name, clip(value), clip([]byte(w.first)), w.advice(s.table, class))}
		case !w.seen:
			w.first = string(value)
			w.class = class
			w.seen = true
		}
	}
	return nil
}

// timeClass stands for all times, because it only matters that a column such as published_at is set.
const timeClass = "a time"

var looksLikeTime = regexp.MustCompile(`^\d{9}|\d[-/.]\d+[-/.]\d|\d:\d\d`)

// classOf returns the same text for values that mean the same, and "" for a missing one.
func classOf(value []byte) string {
	switch {
	case isMissing(value):
		return ""
	case looksLikeTime.Match(value):
		return timeClass
	default:
		return foldValue(value)
	}
}

// refuses reports whether a single value leaves a doubt, even if all rows have it.
func (w *watched) refuses(table bulk.Table, class string) bool {
	isNo := class != "" && unsetValue.MatchString(class)
	switch w.meaning {
	case withdrawn:
		return class != "" && !isNo
	case valid:
		return isNo
	default:
		return meaningOf(table, class) == withdrawn // such as the status "deleted"
	}
}

// advice returns the flags that settle what the column means.
func (w *watched) advice(table bulk.Table, class string) string {
	flag := func(name, format string) string { return name + " " + usage.Quoted(fmt.Sprintf(format, w.name)) }
	var advice string
	switch {
	case table == bulk.Items:
		advice = w.itemAdvice(class)
	case w.meaning == withdrawn && class == trueValue:
		advice = "to leave such rows out, add " + flag("--where", "%s!=true")
	case w.meaning == withdrawn:
		advice = "to leave such rows out, add " + flag("--where", "%s=")
	case w.meaning == typed:
		advice = "if it is the item's type, add " + flag("--columns", "item_type=%s") + "; to take only some rows, add " + flag("--where", "%s=VALUE")
	case table == "" && isTotalName(w.name):
		advice = "if it is each item's total, add " + flag("--columns", "count=%s,user_id=")
	case table == "":
		advice = "to take only some rows, add " + flag("--where", "%s=VALUE") + "; if it tells likes from unlikes or names the reaction, add " +
			flag("--columns", "action=%s") + " or " + flag("--columns", "counter=%s") + ", and translate its values with --map"
	default:
		advice = "to take only some rows, add " + flag("--where", "%s=VALUE")
	}
	return advice + "; if it does not matter, add " + flag("--ignore", "%s")
}

var (
	isTotalName = regexp.MustCompile(`(?i)(likes|votes|claps|count)$`).MatchString
	isRemoval   = regexp.MustCompile(removedWords).MatchString
)

func (w *watched) itemAdvice(class string) string {
	f, closed, open := itemVisibility, "private", "public"
	if isRemoval(fold(w.name)) {
		f, closed, open = itemState, "deleted", "live"
	}

	var pairs string
	switch {
	case w.meaning == variant:
		pairs = fmt.Sprintf("VALUE=%s,*=%s", open, closed)
	case w.meaning == withdrawn && isBoolean(class):
		pairs = fmt.Sprintf("true=%s,*=%s", closed, open)
	case w.meaning == withdrawn:
		pairs = fmt.Sprintf("=%s,*=%s", open, closed)
	case isBoolean(class):
		pairs = fmt.Sprintf("true=%s,=%s,*=%[2]s", open, closed)
	default:
		pairs = fmt.Sprintf("=%s,*=%s", closed, open)
	}
	return fmt.Sprintf("to apply it, add --columns %s --map '%v:%s'", usage.Quoted(f.String()+"="+w.name), f, pairs)
}
