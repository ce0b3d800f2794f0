package ids

// Skipped returns the candidate keys that were already taken when the item's entry was created. The rows with these
// keys must be kept while the item's row exists, because a lookup stops at the first unused key.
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
