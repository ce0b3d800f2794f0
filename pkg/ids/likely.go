package ids

// LikelyKey returns the first key that a lookup of the name would try, without reading the store. That is the name's
// real key unless there is a collision, which happens about once among a billion names. LikelyKey returns 0 while
// Config.Secret returns zero.
func (d *Dictionary) LikelyKey(name Name) int64 {
	secret := d.cfg.Secret()
	if secret == [16]byte{} {
		return 0
	}
	return d.candidate(name, digestOf(secret, name.Kind, []byte(name.Text)), 0).Key
}
