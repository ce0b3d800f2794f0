package ids

// Skipped returns the keys that other names had when an item's entry was created. Their rows must
// stay as long as this one, because a free key ends the search.
func (c Config) Skipped(item Entry) (keys []int64) {
	d, name := Dictionary{cfg: c}, Name{Items, item.Text}
	sum := digestOf(c.Secret(), Items, []byte(item.Text))
	for attempt := range uint64(maxAttempts) {
		key := d.candidate(name, sum, attempt).Key
		if key == item.Key {
			break
		}
		keys = append(keys, key)
	}
	return keys
}
