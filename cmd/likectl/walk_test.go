package main

import (
	"database/sql"
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// TestWalk runs commands in a seeded random order, each after some traffic, on a server that is
// running, stopped, killed, or has left a backlog in its log. The store must then equal the model.
// To cover a new feature, call [addSteps]. LIKECTL_TEST_STEPS, a regular expression, selects steps by name.
func TestWalk(t *testing.T) {
	for _, tier := range longtest.Pick([]int{3, 1, 5}, []int{1, 2, 3, 4, 5}) { // 3 takes as long as the two others
		t.Run(fmt.Sprint("from tier ", tier), func(t *testing.T) {
			t.Parallel()
			steps := append(commonSteps(), (*walk).backUpAndRestore, (*walk).restoreFolder, (*walk).migrate, (*walk).migrateStopped)
			if tier == 5 { // each start opens all regions
				steps = longtest.Pick([]step{(*walk).importAhead, (*walk).mergeItems, (*walk).mergeUsers, (*walk).purge, (*walk).rankForum}, commonSteps())
				steps = append(steps, (*walk).backUpAndRestore)
			}
			takeWalk(newService(t, tier), longtest.Pick(1, 2), steps)
		})
	}
}

// TestWalkWithSlotMoves walks on real servers, since only Postgres has slots. The databases are behind a pooler, and
// items and text ids are spread over them, as in a large service.
func TestWalkWithSlotMoves(t *testing.T) {
	longtest.Only(t, "walk")
	s, pg := newService(t, 3), containers.StartPostgres(t)
	pooler := containers.StartPgBouncer(t, pg.Addr(), 12)
	database := func() string { return pooler.Through(t, pg.Database(t)) }
	s.writeFile("walk.yaml", strings.NewReplacer(
		"embedded: true", fmt.Sprintf(`postgres: {clusters: [{dsn: %q, slots: "0-127"}, {dsn: %q, slots: "128-255"}]}`, database(), database()),
		"redis: {", fmt.Sprintf("redis: {addrs: [%q], ", containers.StartRedis(t).Addr()),
		"kafka: {", fmt.Sprintf("kafka: {addrs: [%q], replication: 1, min_isr: 1, ", containers.StartKafka(t).Addr()),
	).Replace(walkConfig))
	s.external = true
	s.longHistories = true
	s.run("schema", "up")
	s.start()
	s.must(s.beginDirect("slots", "spread")())
	takeWalk(s, 1, append(commonSteps(), (*walk).moveSlots, (*walk).moveSlots, (*walk).moveSlots))
}

type step = func(*walk)

var addedSteps []step

// addSteps adds steps to every walk. Call it from an init function. A step may find the server running or stopped, and
// must update the model.
func addSteps(steps ...step) { addedSteps = append(addedSteps, steps...) }

func commonSteps() []step { return slices.Clone(addedSteps) }

func init() {
	addSteps((*walk).importRows, (*walk).importAgain, (*walk).importAhead, (*walk).mergeItems, (*walk).mergeUsers, (*walk).erase, (*walk).purge,
		(*walk).hideItem, (*walk).reconcile, (*walk).collectIDs, (*walk).overlap, (*walk).crashDuringMerge)
}

func nameOf(s step) string {
	return strings.TrimPrefix(path.Ext(runtime.FuncForPC(reflect.ValueOf(s).Pointer()).Name()), ".")
}

func takeWalk(s *service, rounds int, steps []step) {
	s.t.Logf("LIKECTL_SEED=%d", longtest.Seed())
	w := &walk{service: s, model: newModel(s.t), random: rand.New(rand.NewPCG(longtest.Seed(), uint64(s.tier)))}
	w.changed, w.seen, w.counts = map[string]edge{}, map[string]bool{}, map[edge]int64{}
	for range 3 {
		w.users, w.items = append(w.users, w.name("user")), append(w.items, w.name("/item"))
	}
	selected := regexp.MustCompile(os.Getenv("LIKECTL_TEST_STEPS"))
	steps = slices.DeleteFunc(steps, func(s step) bool { return !selected.MatchString(nameOf(s)) })
	for range rounds {
		for _, i := range w.random.Perm(len(steps)) {
			w.prepare()
			s.t.Log("step:", nameOf(steps[i]))
			steps[i](w)
			w.checkExport()
			w.checkChanges()
			w.checkTop()
			w.checkViews()
			w.checkRecorded()
		}
	}
	w.checkCounts()
}

type walk struct {
	*service
	consumer
	model  *model
	forum  *forum
	random *rand.Rand
	// users and items are in use. The former ones are erased, merged or private.
	users, formerUsers, items, formerItems []string
	imported, locked, regulars             []string
	canaryRules                            []string // as the store records them
	names, slotMoves                       int
}

func (w *walk) name(prefix string) string {
	w.names++
	return fmt.Sprint(prefix, w.names)
}

func (w *walk) pick(names ...string) string { return names[w.random.IntN(len(names))] }

// retire replaces one of the names by a new one. It returns the old name and one that stays.
func (w *walk) retire(names []string, former *[]string, prefix string) (old, other string) {
	order := w.random.Perm(len(names))
	old, names[order[0]] = names[order[0]], w.name(prefix)
	*former = append(*former, old)
	return old, names[order[1]]
}

func (w *walk) retireUser() (old, other string) { return w.retire(w.users, &w.formerUsers, "user") }
func (w *walk) retireItem() (old, other string) { return w.retire(w.items, &w.formerItems, "/item") }

func (w *walk) randomEdge() edge {
	mostly := func(current, former []string) string {
		if len(former) > 0 && w.random.IntN(4) == 0 {
			return w.pick(former...)
		}
		return w.pick(current...)
	}
	return edge{mostly(w.users, w.formerUsers), mostly(w.items, w.formerItems), w.pick("likes", "saves", "up", "down", "up", "down")}
}

// prepare sends traffic, and leaves the server in a random state.
func (w *walk) prepare() {
	w.checkCounts()
	if w.longHistories {
		w.lengthenHistories()
	}
	state := w.pick("running", "running", "stopped", "killed", "backlog")
	if state == "backlog" && w.tier >= 3 {
		w.stop(os.Interrupt)
		w.start("--roles", "api")
	}
	w.in(w.pick(w.regions()...), func() { w.traffic(w.randomEdge) })
	switch state {
	case "stopped":
		w.stop(os.Interrupt)
	case "killed", "backlog":
		w.stop(os.Kill)
	}
	if w.external { // only a server applies a real log
		w.start()
	}
}

// lengthenHistories gives each new user too many reactions for a whole set in Redis.
func (w *walk) lengthenHistories() {
	for _, user := range w.users {
		if slices.Contains(w.regulars, user) {
			continue
		}
		w.regulars = append(w.regulars, user)
		for _, counter := range []string{"likes", "saves"} {
			item := 0
			w.traffic(func() edge {
				item++
				return edge{user, fmt.Sprint("/old", item), counter}
			})
		}
	}
}

func (w *walk) traffic(next func() edge) {
	const acknowledged = `{"status":"`
	for range 20 {
		e := next()
		liked := w.model.since(w.model.moved(e)) == 0
		method := map[bool]string{true: "POST", false: "DELETE"}[liked]
		body := fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q,"counter":%q}`, e.item, e.user, e.counter)
		if refusal := w.model.refusal(e); refusal != "" && liked { // a like can always be withdrawn
			w.until(`"error":"`+refusal, method, "/v1/like", body)
			continue
		}
		w.until(acknowledged, method, "/v1/like", body)
		w.model.write(e, liked)
	}
	item := w.pick(w.items...)
	w.until(acknowledged, "POST", "/v1/view", fmt.Sprintf(`{"item_type":"post","item_id":%q,"event_id":"%v"}`, item, likes.NewEventID(time.Now())))
	w.model.view(item)
}

func countOf(item string) string {
	return "/v1/count?counter_types=likes,views,saves,up,down&item_type=post&item_id=" + item
}

func (w *walk) checkCounts() {
	w.start()
	for _, region := range w.regions() {
		w.in(region, w.checkRegion)
	}
}

func (w *walk) checkRegion() {
	w.checkOwn()
	w.checkLocks()
	w.checkLatestLikers()
	for _, item := range slices.Concat(w.items, w.formerItems) {
		if w.model.merged[item] == "" {
			w.until(w.model.counts(item), "GET", countOf(item), "")
		}
	}
	for _, item := range w.formerItems {
		w.until("404 Not Found", "GET", countOf(item)+"&user_id="+w.users[0], "")
	}
}

func (w *walk) checkExport() {
	if w.server != nil {
		w.checkCounts()
	}
	rows, err := csv.NewReader(strings.NewReader(w.run("export"))).ReadAll()
	require.NoError(w.t, err)
	got := make([]string, 0, len(rows))
	for _, row := range rows[1:] {
		got = append(got, fmt.Sprint(edge{row[0], row[2], row[4]}))
	}
	slices.Sort(got)
	require.Equal(w.t, w.model.edges(), got)
}

func (w *walk) importRows() {
	rows, at := make([]string, 30), time.Now()
	for i := range rows {
		e, action := w.randomEdge(), w.pick("like", "like", "unlike")
		at = at.Add(2 * time.Microsecond)
		rows[i] = fmt.Sprintf("%s,post,%s,%s,%s,%s\n", e.user, e.item, e.counter, action, at.Format(time.RFC3339Nano))
		e.user = w.model.heirOf(e.user)
		w.model.write(e, action == "like")
	}
	w.random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	file := w.name("rows") + ".csv"
	w.writeFile(file, "user_id,item_type,item_id,counter,action,liked_at\n"+strings.Join(rows, ""))
	w.run("import", file)
	w.imported = append(w.imported, file)
}

// importAgain must change nothing, whatever has happened since.
func (w *walk) importAgain() {
	if len(w.imported) == 0 {
		w.importRows()
	}
	w.run("import", w.pick(w.imported...))
}

// importAhead imports rows dated in two hours. The user's later writes must still win, in every region.
func (w *walk) importAhead() {
	user, item := w.name("early"), w.pick(w.items...)
	row := fmt.Sprintf("%s,post,%s,%s,", user, item, time.Now().Add(2*time.Hour).Format(time.RFC3339))
	w.writeFile("ahead.csv", "user_id,item_type,item_id,liked_at,counter\n"+row+"likes\n"+row+"up\n")
	w.run("import", "ahead.csv")
	w.start()
	regions := w.regions()
	send := func(region, method, counter string) {
		w.in(region, func() {
			w.until(`{"status":"`, method, "/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q,"counter":%q}`, item, user, counter))
		})
	}
	send(regions[len(regions)-1], "DELETE", "likes")
	send(regions[0], "POST", "up")
	send(regions[len(regions)-1], "POST", "down")
	w.model.write(edge{user, item, "down"}, true)
}

func (w *walk) purge() {
	user, _ := w.retireUser()
	unknown := w.name("unknown")
	w.writeFile("leavers.txt", user+"\n"+unknown+"\n")
	w.run("purge", "--users", "leavers.txt")
	w.formerUsers = append(w.formerUsers, unknown)
	w.model.erase(user)
	w.model.erase(unknown)
}

// collectIDs must delete an item that has only old views, and leave the items that have data or unread changes.
func (w *walk) collectIDs() {
	w.start()
	viewed, user := w.name("/viewed"), w.name("leaver")
	event := fmt.Sprintf(`{"item_type":"post","item_id":%q,"event_id":"%v"}`, viewed, likes.NewEventID(time.Now()))
	const topViews = "/v1/top?item_type=post&counter=views&window=1h&limit=100"
	w.until("200 OK", "POST", "/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q}`, w.name("/left"), user))
	w.until(`{"status":"`, "POST", "/v1/view", event)
	for _, region := range w.regions() {
		w.in(region, func() { w.until(viewed, "GET", topViews, "") })
	}
	w.run("erase", "--user", user)
	w.checkExport()
	if w.stop(os.Interrupt); w.tier >= 3 { // an aggregator would take the early expiry below for a loss, and apply the view again
		w.run("key", "collect", "--max-views", "1000")
		return
	}
	w.eachDatabase("rw", func(db *sql.DB) { // as if events.retention had passed
		_, err := db.Exec("DELETE FROM tally_events WHERE item_id IN (SELECT key_number FROM text_ids WHERE name = ?)", viewed)
		require.NoError(w.t, err)
	})
	w.run("key", "collect", "--max-views", "1000")
	w.start()
	w.until(`{"status":"`, "POST", "/v1/view", event)
	w.until(`"views":1,`, "GET", countOf(viewed), "")
	w.until(viewed, "GET", strings.Replace(topViews, "1h", "all", 1), "")
	w.until(viewed+`","item_type":"post","count":1}`, "GET", topViews, "")
}

// moveSlots moves nearly half of the slots under traffic, there and back in turn.
func (w *walk) moveSlots() {
	w.slotMoves++
	wait := w.beginDirect("slots", "move", "--slots", "1-127", "--to", fmt.Sprint(w.slotMoves%2))
	w.traffic(w.randomEdge)
	w.must(wait())
}

func (w *walk) beginItemMerge(from, into string) func() (string, error) {
	return w.begin("merge-items", "--from", "post:"+from, "--into", "post:"+into)
}

func (w *walk) mergeItems() {
	from, into := w.retireItem()
	w.must(w.beginItemMerge(from, into)())
	w.model.mergeItems(from, into)
	if i := slices.IndexFunc(w.formerItems, func(item string) bool { return w.model.merged[item] == from }); i >= 0 {
		w.must(w.beginItemMerge(w.formerItems[i], into)()) // it is there already
	}
}

func (w *walk) mergeUsers() {
	from, into := w.retireUser()
	w.withReceipt(from, "merge-users", "--from", from, "--into", into)
	w.model.mergeUsers(from, into)
}

func (w *walk) erase() {
	user, _ := w.retireUser()
	w.withReceipt(user, "erase", "--user", user)
	w.run("erase", "verify", "--user", user, "--receipt", user+".json")
	w.model.erase(user)
}

func (w *walk) hideItem() {
	w.start()
	item, public := w.retireItem()
	w.until("200 OK", "PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,"owner_id":"owner","visibility":"private"}`, item))
	w.model.private[item] = true
	_, err := w.beginItemMerge(item, public)()
	require.ErrorContains(w.t, err, "users who may not see them")
}

func (w *walk) backUpAndRestore() {
	w.checkChanges()
	file := w.name("backup")
	w.run("backup", "-o", file)
	importAgain := w.importToLose()
	w.stop(os.Kill)
	w.data, w.token = w.name("data"), ""
	w.run("restore", file)
	w.reload()
	importAgain()
}

// restoreFolder replaces the data folder by an earlier copy.
func (w *walk) restoreFolder() {
	w.checkChanges()
	w.stop(os.Interrupt)
	older := w.name("data")
	require.NoError(w.t, exec.Command("cp", "-a", filepath.Join(w.dir, w.data), filepath.Join(w.dir, older)).Run())
	importAgain := w.importToLose()
	w.data = older
	w.start()
	require.Eventually(w.t, func() bool { return strings.Contains(w.log.String(), "feed cursors expire") }, time.Minute, 10*time.Millisecond)
	w.reload()
	importAgain()
}

// importToLose gives the consumer a like that the coming restore loses. The result imports the same row again.
func (w *walk) importToLose() (again func()) {
	e := edge{w.name("returning"), w.pick(w.items...), "likes"}
	w.writeFile("lost.csv", fmt.Sprintf("user_id,item_type,item_id,liked_at\n%s,post,%s,%s\n", e.user, e.item, time.Now().Format(time.RFC3339)))
	again = func() {
		w.run("import", "lost.csv")
		w.model.write(e, true)
	}
	again()
	w.checkChanges()
	w.model.write(e, false)
	return again
}

// nextTier returns a neighbour of the present tier, below tier 5.
func (w *walk) nextTier() int {
	if w.tier == 4 || (w.tier > 1 && w.random.IntN(2) == 0) {
		return w.tier - 1
	}
	return w.tier + 1
}

// migrateStopped gives the command only the folder, with whatever backlog it has.
func (w *walk) migrateStopped() {
	w.stop(os.Kill)
	to := w.nextTier()
	w.bare("migrate", "--to", fmt.Sprint(to), "--execute")
	w.tier = to
}

func (w *walk) migrate() {
	w.start()
	to := w.nextTier()
	flag, target := "--target", w.bareTarget(to)
	if w.random.IntN(3) == 0 {
		flag, target = "--to", fmt.Sprint(to)
	}
	wait := w.begin("migrate", "run", flag, target, "--execute")
	w.traffic(w.randomEdge)
	w.must(wait())
	w.tier = to
}

// reconcile exits with 4 if it finds a wrong count or two votes.
func (w *walk) reconcile() { w.run("reconcile", "--dry-run") }

// overlap runs commands at once whose result does not depend on their order.
func (w *walk) overlap() {
	w.start()
	from, into := w.retireItem()
	user, _ := w.retireUser()
	merge, repeat, erase := w.beginItemMerge(from, into), w.beginItemMerge(from, into), w.begin("erase", "--user", user)
	w.traffic(func() edge { return edge{w.name("passer-by"), into, "likes"} })
	w.must(merge())
	w.must(repeat())
	w.must(erase())
	w.model.mergeItems(from, into)
	w.model.erase(user)
}

// crashDuringMerge leaves the rest of a merge to the next server.
func (w *walk) crashDuringMerge() {
	w.start()
	from, into := w.retireItem()
	wait := w.beginItemMerge(from, into)
	w.until("404 Not Found", "GET", countOf(from), "")
	w.stop(os.Kill)
	_, _ = wait() // it may have finished
	w.model.mergeItems(from, into)
	w.start()
	require.Eventually(w.t, func() bool { // a backup is refused until then
		_, err := w.begin("backup", "-o", w.name("backup"))()
		return err == nil
	}, time.Minute, 200*time.Millisecond)
}
