package cells

// Reset empties the batch.
//
// Deprecated: truncate Keys and Values.
func (b *Batch) Reset() { b.Keys, b.Values = b.Keys[:0], b.Values[:0] }
