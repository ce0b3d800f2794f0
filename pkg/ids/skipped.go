package ids

// Skipped returns the keys that were already taken when an item's entry was created. Their rows must be kept as long
// as the item's, because a lookup stops at the first free key.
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
