package ids

// LikelyKey returns the key that a name has or will get, unless another name took it first, which
// happens about once among a billion names. It reads no store, and is 0 until the secret is known.
func (d *Dictionary) LikelyKey(name Name) int64 {
	secret := d.cfg.Secret()
	if secret == [16]byte{} {
		return 0
	}
	return d.candidate(name, digestOf(secret, name.Kind, []byte(name.Text)), 0).Key
}
