package config

import "github.com/spf13/viper"

// fileTree decodes a file for viper and keeps all that is in it: viper's own list of keys
// leaves out those whose value is {}.
type fileTree struct {
	format viper.Decoder
	root   map[string]any
}

// Decoder implements [viper.DecoderRegistry].
func (t *fileTree) Decoder(format string) (_ viper.Decoder, err error) {
	t.format, err = viper.NewCodecRegistry().Decoder(format)
	return t, err
}

// Decode implements [viper.Decoder]. Viper puts the keys into lower case afterwards.
func (t *fileTree) Decode(text []byte, into map[string]any) error {
	t.root = into
	return t.format.Decode(text, into)
}

// emptySections returns the keys whose value is {}.
func emptySections(tree map[string]any, prefix string) (keys []string) {
	for name, value := range tree {
		if below, ok := value.(map[string]any); ok {
			if len(below) == 0 {
				keys = append(keys, prefix+name)
			}
			keys = append(keys, emptySections(below, prefix+name+".")...)
		}
	}
	return keys
}
