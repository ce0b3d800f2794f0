package datadir

// Default is the folder that commands use unless told otherwise.
//
// Deprecated: use the field Data of [likectl/pkg/config.Default].
const Default = "./likectl-data"
