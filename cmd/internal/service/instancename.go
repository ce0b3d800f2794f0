package service

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"likectl/pkg/config"
)

// InstanceName returns a name that stays the same across restarts and is unique among running instances.
func InstanceName(cfg config.Config) string {
	name, _ := os.Hostname()
	data, _ := filepath.Abs(cfg.Data)
	return fmt.Sprintf("%s,%s,%s", name, cfg.AdminListen, data)
}

// sharesFolder reports whether an [InstanceName] has this machine and the data folder of cfg.
func sharesFolder(instance string, cfg config.Config) bool {
	theirs := strings.SplitN(instance, ",", 3)
	ours := strings.SplitN(InstanceName(cfg), ",", 3)
	return theirs[0] == ours[0] && theirs[len(theirs)-1] == ours[len(ours)-1]
}
